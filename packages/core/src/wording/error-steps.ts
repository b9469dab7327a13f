/** The next step in the hint of an error. A finding with that error as its cause has it too. */
import type { ErrorCode } from '../errors.ts';
import { AGENT_STATUS, connectStep, HUB_STATUS, SERVICE_CHECK, SERVICE_LIST, type Step } from './steps.ts';

export const errorSteps: ReadonlyMap<string, Step> = new Map<ErrorCode, Step>([
  ['certificate_refused', AGENT_STATUS],
  ['commands_refused', AGENT_STATUS],
  ['listener_no_certificate', AGENT_STATUS],
  ['listener_no_credential', AGENT_STATUS],
  ['probe_failed', AGENT_STATUS],
  ['run_secret_missing', AGENT_STATUS],
  ['token_file_missing', AGENT_STATUS],
  ['token_file_template_unusable', AGENT_STATUS],
  ['hub_failed', HUB_STATUS],
  ['hub_unreachable', HUB_STATUS],
  ['replicas_too_old', HUB_STATUS],
  ['unavailable', HUB_STATUS],
  ['check_failed', SERVICE_CHECK],
  ['check_inconclusive', SERVICE_CHECK],
  ['set_command_failed', SERVICE_CHECK],
  ['usage_metric_unusable', SERVICE_CHECK],
  ['managed_file_reverted', SERVICE_LIST],
  ['managed_file_ambiguous', connectStep('UNIT_OR_FILE')],
  ['managed_file_copy_undecided', connectStep('UNIT_OR_FILE')],
  ['run_file_outdated', connectStep('FILE')],
  ['compose_unusable', connectStep('UNIT')],
]);
