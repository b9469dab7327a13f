/** How `rollcall service connect` records the places of a managed file. */

export { withApproval, withoutApproval } from '../config/approval-line.ts';
export { secondaryFileOf } from '../config/token-file-config.ts';
