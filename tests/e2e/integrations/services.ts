/** The services that the conformance table runs against. Each is a process that prints its port. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { compileCache, root } from '../harness/child.ts';
import { readBlocks } from '../harness/documents.ts';
import { findTool, runTool } from '../harness/tool.ts';
import { type Cases, checkCases, libraryCases, serverCases, socketCases } from './cases.ts';

export interface Service {
  readonly name: string;
  /** Why it cannot run here. */
  readonly missing?: string;
  readonly cases: Cases;
  /** Program and arguments. The path of the token directory follows. */
  readonly command: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

export interface Running {
  readonly port: number;
  readonly stderr: () => string;
  readonly stop: () => Promise<void>;
}

const servers = join(import.meta.dirname, 'servers');
/** The `python3` on the PATH may be a script of a version manager, which takes longer to start than Python. */
const python =
  findTool('python3') && execFileSync('python3', ['-c', 'import sys; print(sys.executable)']).toString().trim();
const allCases: Cases = { ...checkCases, ...serverCases, ...libraryCases };

export async function findServices(): Promise<readonly Service[]> {
  return [...typescriptServices(), await buildGoService(), ...pythonServices(), await writePerlService()];
}

/** A server that uses an identity library. It has no table of token cases. */
export type Program = Omit<Service, 'cases'>;

export async function findMtlsServices(): Promise<readonly Program[]> {
  const typescript = { name: 'TypeScript', command: [process.execPath, join(servers, 'mtls.ts')] };
  return [
    typescript,
    await buildGoService('mtls.go'),
    pythonProgram('mtls.py', 'threads'),
    pythonProgram('mtls.py', 'asyncio'),
    await buildJavaService(),
  ];
}

export async function buildJavaService(): Promise<Program> {
  const java = findTool('java');
  const javac = findTool('javac');
  if (java === undefined || javac === undefined) return { name: 'Java', missing: 'no JDK is installed', command: [] };
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-java-'));
  const sources = [join(root, 'integrations', 'java', 'RollcallIdentity.java'), join(servers, 'Mtls.java')];
  const built = await runTool(javac, ['-J-XX:TieredStopAtLevel=1', '--release', '17', '-d', dir, ...sources], {
    withinMs: 120_000,
  });
  if (built.code !== 0) throw new Error(`the Java service cannot be built: ${built.stderr}`);
  return { name: 'Java', command: [java, '-XX:TieredStopAtLevel=1', '-cp', dir, 'Mtls'] };
}

function typescriptServices(): readonly Service[] {
  return ['node:http', 'express', 'fastify'].map((kind, index) => ({
    name: `TypeScript with ${kind}`,
    cases: index === 0 ? { ...allCases, ...socketCases } : { ...checkCases, ...serverCases },
    command: [process.execPath, join(servers, 'typescript.ts'), kind],
  }));
}

function pythonServices(): readonly Service[] {
  return ['wsgi', 'asgi', 'check'].map((kind, index) => ({
    ...pythonProgram('service.py', kind),
    cases: index === 0 ? allCases : { ...checkCases, ...serverCases, ...(kind === 'asgi' ? socketCases : {}) },
  }));
}

export function pythonProgram(file: string, kind: string): Program {
  return {
    name: `Python with ${kind}`,
    ...(python === undefined ? { missing: 'python3 is not installed' } : {}),
    command: [python ?? '', join(servers, file), kind],
    env: { PYTHONPATH: join(root, 'integrations', 'python'), PYTHONDONTWRITEBYTECODE: '1' },
  };
}

/** `edit` changes the copy of the library's source. */
export async function buildGoService(main = 'main.go', edit = (source: string): string => source): Promise<Service> {
  const service = { name: 'Go', cases: { ...allCases, ...socketCases } };
  const go = findTool('go');
  if (go === undefined) return { ...service, missing: 'go is not installed', command: [] };
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-go-'));
  mkdirSync(join(dir, 'rollcall'));
  for (const file of ['rollcall.go', 'identity.go'])
    writeFileSync(join(dir, 'rollcall', file), edit(readFileSync(join(root, 'integrations', 'go', file), 'utf8')));
  copyFileSync(join(servers, main), join(dir, 'main.go'));
  writeFileSync(join(dir, 'go.mod'), 'module service\n\ngo 1.19\n');
  const env = { GOCACHE: join(root, 'node_modules', '.cache', 'rollcall', 'go'), GOPROXY: 'off', GOTOOLCHAIN: 'local' };
  // The first build compiles the standard library.
  const built = await runTool(go, ['build', '-o', 'service', '.'], { cwd: dir, env, withinMs: 300_000 });
  if (built.code !== 0) throw new Error(`the Go service cannot be built: ${built.stderr}`);
  return { ...service, command: [join(dir, 'service')] };
}

/** The example of the page for languages without a library. */
async function writePerlService(): Promise<Service> {
  const service = { name: 'Perl with its own check', cases: checkCases };
  const perl = findTool('perl');
  const hasModules = perl !== undefined && (await runTool(perl, ['-MJSON::PP', '-MDigest::SHA', '-e', '1'])).code === 0;
  if (!hasModules) return { ...service, missing: 'perl is not installed, or lacks its standard modules', command: [] };
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-perl-'));
  const page = readFileSync(join(root, 'docs/reference/services.md'), 'utf8');
  const example = readBlocks(page).find(({ file }) => file?.path.endsWith('RollcallToken.pm'))?.file?.text ?? '';
  const shownPath = "'/etc/rollcall/fleet-token/tokens.json'";
  writeFileSync(join(dir, 'RollcallToken.pm'), example.replace(shownPath, '"$ARGV[0]/tokens.json"'));
  return { ...service, command: [perl, '-I', dir, join(servers, 'own-check.pl')] };
}

/** Rejects with the standard error of the service if it ends before it listens. */
export function startService({ command, env = {} }: Program, directory: string): Promise<Running> {
  const [program = '', ...args] = command;
  const child: ChildProcess = spawn(program, [...args, directory], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { PATH: process.env['PATH'] ?? '', NODE_COMPILE_CACHE: compileCache, ...env },
  });
  let stdout = '';
  let stderr = '';
  child.stderr?.on('data', (chunk: Buffer) => {
    stderr += chunk;
  });
  const ended = new Promise<void>((resolve) => child.once('close', () => resolve()));
  const stop = () => {
    child.kill('SIGKILL');
    return ended;
  };
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('close', () => reject(new Error(stderr)));
    child.stdout?.on('data', (chunk: Buffer) => {
      stdout += chunk;
      if (stdout.endsWith('\n')) resolve({ port: Number(stdout), stderr: () => stderr, stop });
    });
  });
}
