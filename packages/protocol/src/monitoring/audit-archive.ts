/** Archives of the audit log. The routes are merged into `routes`. */
import { type Static, Type } from 'typebox';
import { count } from '../heartbeat/heartbeat.ts';
import { post } from '../schema/route.ts';
import { time } from '../schema/text-kinds.ts';
import { auditCheckpointAnswer } from './audit.ts';

const { size, root, checkpoint, subtrees } = auditCheckpointAnswer.properties;

/** The records after `after` up to `size`. `root` is that of the log at `size`. */
const archiveBody = Type.Object({ after: count(), size, root });
export type AuditArchiveBody = Static<typeof archiveBody>;

const archivePlan = Type.Object({ ...archiveBody.properties, checkpoint, subtrees });
export type AuditArchivePlan = Static<typeof archivePlan>;

export const auditArchiveRoutes = {
  planAuditArchive: post(
    'operator',
    '/v1/audit/archive/plan',
    'admin',
    'Sign the audit records that are older than a given time, for an archive',
    Type.Object({ before: time(), after: Type.Optional(count()) }),
    archivePlan,
  ),
  confirmAuditArchive: post(
    'operator',
    '/v1/audit/archive/confirm',
    'admin',
    'Delete archived audit records; repeat until none remain',
    archiveBody,
    Type.Object({ remaining: count() }),
  ),
} as const;
