import { useLayoutEffect, useState } from 'preact/hooks';
import { type Filters, setFilters } from '../app/address.ts';
import { Select } from '../ui/select.tsx';

const textFields = [
  ['action', 'Action', 'Action, such as pin'],
  ['target', 'Target', 'Host or secret'],
  ['actor', 'Actor', 'Actor'],
] as const;

const outcomes = { '': 'Any outcome', done: 'Done', refused: 'Refused' };

/** The hub matches whole values, so the filters apply on Enter and not with each key. */
export function AuditFilters({ filters }: { readonly filters: Filters }) {
  const [draft, setDraft] = useState(filters);
  useLayoutEffect(() => setDraft(filters), [JSON.stringify(filters)]);
  return (
    <form
      class="row"
      aria-label="Filters"
      onSubmit={(event) => {
        event.preventDefault();
        setFilters(draft);
      }}
    >
      {textFields.map(([name, label, placeholder]) => (
        <input
          key={name}
          type="search"
          aria-label={label}
          placeholder={placeholder}
          value={draft[name] ?? ''}
          onInput={({ currentTarget }) => setDraft({ ...draft, [name]: currentTarget.value })}
        />
      ))}
      <Select
        label="Outcome"
        value={draft['outcome']}
        options={outcomes}
        onChange={(outcome) => setFilters({ ...draft, outcome })}
      />
      <button type="submit" class="button">
        Filter
      </button>
    </form>
  );
}
