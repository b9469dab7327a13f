/** Connects issuers to real servers and programs. Only an agent that has issuers loads this file. */
import { type IssuerContext, issuerProviderOf } from '@rollcall/platforms/internal/issuers';
import type { IssuerConfig } from '@rollcall/protocol';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { systemRandom as random } from '@rollcall/protocol/adapters/random';
import type { Issuer, OwnRefusals, ServerFiles } from '../../issuers/issuer.ts';
import { type IssuerPorts, type Issuers, runIssuers } from '../../issuers/run-issuers.ts';
import { createLogFollower } from '../../services/follow-log.ts';
import { datedLogFiles } from '../logs/log-files.ts';
import { readInputFile } from '../system/read-input-file.ts';
import { runSafeCommand } from '../system/system-processes.ts';

const TIMEOUT_MS = 30_000;

export function startIssuers(
  ports: Omit<IssuerPorts, 'open' | 'random'>,
  configs: readonly IssuerConfig[],
  signal: AbortSignal,
): Issuers {
  return runIssuers(
    { ...ports, random, open: (config, mark, ...kept) => openSystemIssuer(config, mark, signal, ...kept) },
    configs,
    signal,
  );
}

export async function openSystemIssuer(
  config: IssuerConfig,
  mark: string,
  signal: AbortSignal,
  ownRefusals?: OwnRefusals,
  serverFiles?: ServerFiles,
): Promise<Issuer> {
  const provider = issuerProviderOf(config);
  if (provider === undefined) throw new TypeError('issuers: the settings must choose exactly one provider');
  const { secret, timeoutMs = TIMEOUT_MS } = config;
  return provider.open(config, { ...systemContext(secret, mark, signal), ownRefusals, serverFiles, timeoutMs });
}

export function systemContext(secret: string, mark: string, signal: AbortSignal): IssuerContext {
  return {
    secret,
    mark,
    timeoutMs: TIMEOUT_MS,
    signal,
    clock: createSystemClock(),
    random,
    environment: process.env,
    run: runSafeCommand,
    readFile: readInputFile,
    followLog: (options) => createLogFollower(datedLogFiles, options),
  };
}
