export type {
  Attempt,
  Changes,
  Coverage,
  Ending,
  HeldVersion,
  Issuer,
  ListedCredential,
  OwnRefusal,
  OwnRefusals,
  ServerFiles,
  UsageCursor,
  Use,
} from '@rollcall/platforms/internal/issuers';
