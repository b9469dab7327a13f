export { findOutlook, type Outlook } from '../rotation/model/verdict.ts';
export { listActions } from '../rotation/steps/advance.ts';
