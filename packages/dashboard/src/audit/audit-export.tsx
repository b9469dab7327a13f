import { auditListLimits as limits } from '@rollcall/core/internal/audit-lists';
import type { AuditQuery, AuditRecord } from '@rollcall/protocol';
import { useState } from 'preact/hooks';
import type { HubClient } from '../api/hub-client.ts';
import { toHubError } from '../api/hub-error.ts';
import { useServices } from '../app/services.ts';
import { counted } from '../ui/format.ts';
import { toCsv, toJsonLines } from './export-formats.ts';

export function AuditExport({ query }: { readonly query: AuditQuery }) {
  const { hub, browser } = useServices();
  const [message, setMessage] = useState('');

  const save = async (fileName: string, format: (records: readonly AuditRecord[]) => string) => {
    setMessage('Exporting…');
    try {
      const records = await readNewest(hub, query);
      browser.download(fileName, new Blob([format(records.toReversed())]));
      const isCut = records.length >= limits.auditListRecords;
      setMessage(`Exported ${isCut ? 'only the newest ' : ''}${counted(records.length, 'record')}.`);
    } catch (error) {
      setMessage(`The export failed. ${toHubError(error).message}`);
    }
  };

  return (
    <>
      <span class="muted" role="status">
        {message}
      </span>
      <button type="button" class="button" onClick={() => void save('rollcall-audit.csv', toCsv)}>
        Export CSV
      </button>
      <button type="button" class="button" onClick={() => void save('rollcall-audit.jsonl', toJsonLines)}>
        Export JSON
      </button>
    </>
  );
}

async function readNewest(hub: HubClient, query: AuditQuery): Promise<AuditRecord[]> {
  const all: AuditRecord[] = [];
  while (all.length < limits.auditListRecords) {
    const page = { before: String(all.at(-1)?.seq ?? ''), limit: String(limits.auditPageRecords) };
    const { records } = await hub.call('listAudit', { query: { ...query, ...page, order: 'newest' } });
    all.push(...records);
    if (records.length < limits.auditPageRecords) break;
  }
  return all;
}
