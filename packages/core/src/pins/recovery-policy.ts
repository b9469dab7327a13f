/** Keeps a host without a valid host token from bypassing recovery, which an operator can restrict. */

export interface ProvingHost {
  readonly hasX25519Key: boolean;
  readonly incarnation: number;
  /** Until when tokens of the previous incarnation count; `null`: they do not. */
  readonly formerUntilMs: number | null;
}

/** Whether a proof of the host key came without a valid host token. `hasTokenOf` verifies the tokens that came with it. */
export function lacksHostToken(
  host: ProvingHost,
  hasTokenOf: (incarnation: number) => boolean,
  nowMs: number,
): boolean {
  // Agents of release 0.1.0 send no token with a proof. They replace their X25519 key after their upgrade.
  if (host.hasX25519Key || hasTokenOf(host.incarnation)) return false;
  // After an operator approved its key, the host may need a certificate to fetch the token of its new incarnation.
  return !(nowMs < (host.formerUntilMs ?? 0) && hasTokenOf(host.incarnation - 1));
}

export interface DeliveryRequest {
  /** The valid host token that came with the heartbeat. */
  readonly token: 'derived' | 'random' | 'none';
  /** Whether the host has used a derived token since its key was pinned. */
  readonly hasUsedDerivedToken: boolean;
}

/**
 * Certificates and random tokens outlive rotations. So a random token only fetches the first derived token of a new pin.
 * `isPinCurrent`: whether the hub still accepts the master key version that it granted with the pin.
 */
export function mayGetDeliveries(
  { token, hasUsedDerivedToken }: DeliveryRequest,
  isPinCurrent: () => boolean,
): boolean {
  return token === 'derived' || (token === 'random' && !hasUsedDerivedToken && isPinCurrent());
}
