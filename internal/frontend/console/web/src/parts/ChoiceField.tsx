import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { Offers } from "../api/offers";
import type { Loaded } from "../state/useLoad";
import { Field, type ControlProps } from "../ui/Field";
import { Notice } from "../ui/Notice";
import { Select } from "../ui/Select";
import { MissingNodes } from "./MissingNodes";

interface Props {
  label: string;
  help?: ComponentChildren;
  /** The form of a typed value. */
  placeholder: string;
  loaded: Loaded<Offers>;
  value: string;
  onInput: (value: string) => void;
}

/** The value of the option that turns to typing. No offer has it. */
const other = " ";

/** A required value from a list of the nodes. The user can also type it. */
export function ChoiceField({ label, help, placeholder, loaded, value, onInput }: Props) {
  const [typing, setTyping] = useState(false);
  const offers = loaded.data?.offers ?? [];
  const asking = !loaded.data && !loaded.error;
  const typed = typing || (value !== "" && !offers.some((o) => o.value === value));

  function choose(chosen: string) {
    setTyping(chosen === other);
    onInput(chosen.trim());
  }

  const input = (labelled: ControlProps | { "aria-label": string }) => (
    <input
      {...labelled}
      type="text"
      required
      autocomplete="off"
      autocapitalize="off"
      spellcheck={false}
      placeholder={placeholder}
      value={value}
      onInput={(e) => onInput(e.currentTarget.value)}
    />
  );

  const list = (control: ControlProps) => (
    <div class="choice">
      <Select
        {...control}
        required
        value={typed ? other : value}
        options={[
          ["", asking ? "Asking the nodes…" : "Choose…"],
          [other, "Type a name…"],
          ...offers.map((o) => [o.value, o.text] as const),
        ]}
        onChange={choose}
      />
      {typed && input({ "aria-label": `${label}, typed` })}
    </div>
  );

  return (
    <Field label={label} help={help}>
      {asking || typing || offers.length > 0 ? list : input}
    </Field>
  );
}

/** Says why a list is empty or incomplete. */
export function ListGaps({ loaded, none }: { loaded: Loaded<Offers>; none: string }) {
  const { data, error } = loaded;
  const again = (
    <button type="button" class="link" onClick={loaded.reload}>
      Ask again
    </button>
  );
  if (error) {
    return (
      <Notice tone="warn">
        The list is not available, but you can type. {again}
        <small class="sentence">{error}</small>
      </Notice>
    );
  }
  return (
    <>
      <MissingNodes missing={data?.missing ?? []} />
      {data?.offers.length === 0 && (
        <Notice tone="idle">
          {none} {again}
        </Notice>
      )}
    </>
  );
}
