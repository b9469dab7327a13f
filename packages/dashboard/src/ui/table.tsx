import type { ComponentChildren } from 'preact';

interface Props<Row> {
  readonly label: string;
  readonly rows: readonly Row[];
  /** Must survive live updates, so that a link in the row keeps the focus. */
  readonly keyOf: (row: Row) => string | number;
  /** The cells by the title of their column. */
  readonly columns: Readonly<Record<string, (row: Row) => ComponentChildren>>;
}

/** In a narrow window, each row becomes a list of labeled values. */
export function Table<Row>({ label, rows, keyOf, columns }: Props<Row>) {
  return (
    <table class="wrapping" aria-label={label}>
      <thead>
        <tr>
          {Object.keys(columns).map((title) => (
            <th key={title}>{title}</th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <tr key={keyOf(row)}>
            {Object.entries(columns).map(([title, cell]) => (
              <td key={title} data-label={title}>
                <div>{cell(row)}</div>
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}
