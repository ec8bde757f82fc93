import { SearchX } from "lucide-preact";
import { useState } from "preact/hooks";
import { setProperties, type Subject } from "../api/properties";
import type { Property } from "../api/types";
import { mayChange } from "../state/session";
import { live } from "../state/stream";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Notice } from "../ui/Notice";
import { count } from "../ui/text";
import { useSubmit } from "../ui/useSubmit";
import { PropertyField } from "./PropertyField";
import { fromText, toText } from "./propertyRules";

interface Props {
  title: string;
  subject: Subject;
  scope: "common" | "private";
  properties: Property[];
  visible: (p: Property) => boolean;
  onSaved: () => void;
}

/** Edits the properties of one scope. It sends only those that the user changed, all or none. */
export function PropertyForm({ title, subject, scope, properties, visible, onSaved }: Props) {
  const [edits, setEdits] = useState<ReadonlyMap<string, string>>(new Map());
  const [outcome, setOutcome] = useState("");
  const textOf = (p: Property) => edits.get(p.name) ?? toText(p.value);
  const changed = properties.filter((p) => textOf(p) !== toText(p.value));
  const shown = properties.filter((p) => visible(p) || edits.has(p.name));

  const { submit, busy, error } = useSubmit(async () => {
    const values = Object.fromEntries(changed.map((p) => [p.name, fromText(p, textOf(p))]));
    const { status } = await setProperties(subject, { [scope]: values });
    setOutcome(
      status === "stored"
        ? "Saved. The change takes effect when the resource next starts."
        : "Saved.",
    );
    setEdits(new Map());
    onSaved();
  });

  function edit(p: Property, text: string) {
    const next = new Map(edits).set(p.name, text);
    if (text === toText(p.value)) next.delete(p.name);
    setEdits(next);
    setOutcome("");
  }

  if (shown.length === 0 && scope === "private") return null;
  return (
    <Card title={title} flush>
      <form class="properties" onSubmit={submit}>
        {shown.length === 0 && <Empty icon={SearchX} title="No property matches" />}
        {shown.map((p) => (
          <PropertyField
            key={p.name}
            property={p}
            text={textOf(p)}
            onInput={mayChange.value && !p.readOnly ? (text) => edit(p, text) : undefined}
          />
        ))}
        {changed.length > 0 && (
          <footer class="row">
            {error && <Notice tone="bad">{error}</Notice>}
            <span class="grow">{count(changed.length, "unsaved change")}</span>
            <button type="button" onClick={() => setEdits(new Map())}>
              Discard
            </button>
            <button class="primary" disabled={busy || !live.value}>
              Save
            </button>
          </footer>
        )}
        {outcome && (
          <footer class="row" aria-live="polite">
            <Notice tone="good">{outcome}</Notice>
          </footer>
        )}
      </form>
    </Card>
  );
}
