import { useQuery } from '../api/use-query.ts';
import { links } from '../app/address.ts';
import { AuditTable } from '../audit/audit-table.tsx';
import { Card } from '../ui/card.tsx';
import { Loaded } from '../ui/loaded.tsx';

export function HostHistory({ id }: { readonly id: string }) {
  const query = useQuery('listAudit', 'audit', { query: { target: id, order: 'newest', limit: '10' } });
  return (
    <Card title="History" aside={<a href={links.audit({ target: id })}>All records</a>}>
      <Loaded query={query}>{({ records }) => <AuditTable records={records} />}</Loaded>
    </Card>
  );
}
