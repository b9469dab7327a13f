import type { Field } from './action.ts';

export function ActionField({ field, problem }: { readonly field: Field; readonly problem: string | undefined }) {
  const control = { id: 'value', name: 'value', autofocus: true, 'aria-describedby': 'problem' };
  return (
    <div class="field">
      <label for="value">{field.label}</label>
      {field.options === undefined ? (
        <input
          {...control}
          autocomplete="off"
          spellcheck={false}
          maxLength={200}
          aria-invalid={problem !== undefined}
        />
      ) : (
        <select {...control}>
          {Object.entries(field.options).map(([value, text]) => (
            <option key={value} value={value}>
              {text}
            </option>
          ))}
        </select>
      )}
      <p id="problem" class="problem" role="alert">
        {problem}
      </p>
    </div>
  );
}
