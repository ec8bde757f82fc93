import { useState } from "preact/hooks";
import { api, byId, call } from "../api/client";
import type { Node } from "../api/types";
import { runTask } from "../state/tasks";
import { Field } from "../ui/Field";
import { FormDialog } from "../ui/FormDialog";
import { Select } from "../ui/Select";

const choices = [
  ["never", "Leave them where they are"],
  ["immediate", "Move them back now"],
  ["policy", "Follow the failback policy of each group"],
] as const;

export function ResumeDialog({ node }: { node: Node }) {
  const [failback, setFailback] = useState<(typeof choices)[number][0]>("never");
  const title = `Resume ${node.name}`;
  const request = () =>
    call(api.POST("/nodes/{id}/resume", { ...byId(node.id), body: { failback } }));
  return (
    <FormDialog title={title} confirm="Resume" onSubmit={() => void runTask({ title, request })}>
      <p>The node can host groups again.</p>
      <Field
        label="Groups that were drained from it"
        help="A group that moves back is stopped first, so its clients are interrupted."
      >
        {(control) => (
          <Select {...control} value={failback} options={[...choices]} onChange={setFailback} />
        )}
      </Field>
    </FormDialog>
  );
}
