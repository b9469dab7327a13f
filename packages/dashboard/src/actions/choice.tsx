interface Props {
  readonly name: string;
  readonly label: string;
  /** The first is the default. */
  readonly options: readonly (readonly [value: string, text: string])[];
}

/** One of the `controls` of an action. */
export function Choice({ name, label, options }: Props) {
  return (
    <div class="field">
      <label for={name}>{label}</label>
      <select id={name} name={name}>
        {options.map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
    </div>
  );
}
