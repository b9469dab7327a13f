/** What the proxy must know of gRPC, which has its status and its deadline in headers of its own. */

const UNIT_MS: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 1e-3, n: 1e-6 };
const AS_HTTP: Readonly<Record<string, number>> = { 0: 200, 3: 400, 5: 404, 7: 403, 12: 404, 14: 503, 16: 401 };
const AS_GRPC: Readonly<Record<number, string>> = { 400: '13', 401: '16', 413: '8' };
const UNAVAILABLE = '14';

export function isGrpc(contentType: string | undefined): boolean {
  return contentType !== undefined && /^application\/grpc(?:$|[+;])/.test(contentType);
}

export function httpStatusOf(grpcStatus: unknown): number {
  return AS_HTTP[String(grpcStatus)] ?? 500;
}

export function grpcStatusOf(httpStatus: number): string {
  return AS_GRPC[httpStatus] ?? UNAVAILABLE;
}

/** The rest of a `grpc-timeout` after the call has been held. It may have eight digits. */
export function shortenTimeout(timeout: string, heldMs: number): string {
  const restMs = Math.ceil(Number(timeout.slice(0, -1)) * (UNIT_MS[timeout.slice(-1)] ?? Number.NaN) - heldMs);
  return restMs < 1e8 ? `${Math.max(1, restMs)}m` : timeout;
}
