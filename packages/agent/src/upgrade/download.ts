/** Downloads a release from the hub. The hub is not trusted here: nothing is kept before the signature is verified. */
import { RollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import { parseJson } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import type { Clock, TransportAnswer } from '@rollcall/core/ports';
import { parseManifest, type ReleaseManifest, type ReleaseName, verifyUpgrade } from '@rollcall/core/release';
import { failureOf } from '../hub/failures.ts';

export interface DownloadPorts {
  readonly clock: Clock;
  readonly keys: readonly Uint8Array[];
  readonly running: ReleaseName;
  readonly requestPiece: (offset: number) => Promise<TransportAnswer>;
  readonly assertRoom: (manifest: ReleaseManifest) => Promise<void>;
}

/** Appends the compressed executable to `pieces`. After a failure, a call with the same array resumes the download. */
export async function download(ports: DownloadPorts, version: string, pieces: Uint8Array[]): Promise<ReleaseManifest> {
  while (true) {
    const offset = pieces.reduce((sum, piece) => sum + piece.length, 0);
    const answer = await ports.requestPiece(offset);
    if (answer.status !== 200) throw new RollcallError(failureOf('heartbeat', answer));
    const body = decode.anyObject(parseJson(answer.body), 'piece');
    const manifest = verifyUpgrade(parseManifest(body['manifest']), ports.keys, ports.running);
    if (manifest.version !== version) throw new RollcallError('release_invalid', { field: 'version' });
    await ports.assertRoom(manifest);
    if (offset >= manifest.packedBytes) return manifest;
    const data = decode.bytes({ maxBytes: limits.responseMaxBytes })(body['data'], 'data');
    pieces.push(data);
    if (offset + data.length >= manifest.packedBytes) return manifest;
    // Otherwise, a hub could keep the agent busy with tiny pieces.
    if (data.length < limits.releasePieceBytes) throw new RollcallError('release_invalid', { field: 'data' });
    await ports.clock.sleep(1_000 / limits.releasePiecesPerSecond);
  }
}
