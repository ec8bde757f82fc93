import { api, call } from "../api/client";
import type { Clone } from "../api/types";
import { nodes } from "../state/cluster";
import { useLoad } from "../state/useLoad";
import { Checkbox } from "../ui/Checkbox";
import { Field } from "../ui/Field";
import { NamePicker } from "./NamePicker";

export type CloneSettings = Partial<
  Pick<Clone, "nodes" | "notify" | "needsClones" | "needsAttributes">
>;

interface Props {
  /** The clone as it is stored, unless it is new. */
  clone?: Clone;
  /** Only the settings that the user has touched. */
  edits: CloneSettings;
  onChange: (edits: CloneSettings) => void;
}

/** The settings that a clone has besides its properties. */
export function CloneFields({ clone, edits, onChange }: Props) {
  const { data: clones = [] } = useLoad("clones", () => call(api.GET("/clones")));
  const others = clones.map((c) => c.name).filter((name) => name !== clone?.name);
  const shown = { ...clone, ...edits };
  const set = (edit: CloneSettings) => onChange({ ...edits, ...edit });
  const linesOf = (text: string) => text.split("\n").flatMap((line) => line.trim() || []);
  return (
    <>
      <NamePicker
        label="Only on these nodes (none means all)"
        names={[...new Set([...nodes.all.map((n) => n.name), ...(clone?.nodes ?? [])])]}
        chosen={shown.nodes ?? []}
        onChange={(chosen) => set({ nodes: chosen })}
      />
      <details>
        <summary>Conditions{clone && " and notifications"}</summary>
        <div class="stack">
          {others.length > 0 && (
            <NamePicker
              label="Needs these clones on its node"
              names={others}
              chosen={shown.needsClones ?? []}
              onChange={(needsClones) => set({ needsClones })}
            />
          )}
          <Field label="Needs node attributes" help="One condition on each line.">
            {(control) => (
              <textarea
                {...control}
                defaultValue={clone?.needsAttributes?.join("\n")}
                onInput={(e) => set({ needsAttributes: linesOf(e.currentTarget.value) })}
              />
            )}
          </Field>
          {clone && (
            <Checkbox checked={shown.notify ?? false} onChange={(notify) => set({ notify })}>
              Notify the instances of each start, stop, promotion and demotion
            </Checkbox>
          )}
        </div>
      </details>
    </>
  );
}
