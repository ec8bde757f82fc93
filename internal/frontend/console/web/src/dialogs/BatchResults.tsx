import type { ReadonlySignal } from "@preact/signals";
import type { Group } from "../api/types";
import type { Batch, Job, Verb } from "../state/batch";
import { groups } from "../state/cluster";
import { href } from "../state/route";
import { live } from "../state/stream";
import { useUnsaved } from "../state/unsaved";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";
import { Status } from "../ui/Status";
import { Table, type Column } from "../ui/Table";
import { Tag } from "../ui/Tag";
import { byUrgency } from "../ui/tone";

const tones = {
  Done: "good",
  "In progress": "busy",
  Refused: "bad",
  "Not completed": "bad",
  Unknown: "warn",
} as const;

type Result = keyof typeof tones;

function reached(verb: Verb, { group: before, node }: Job, now: Group) {
  if (verb !== "move") return now.state === (verb === "online" ? "Online" : "Offline");
  const arrived = node ? now.owner === node : now.owner !== before.owner;
  if (before.state === "Online") return arrived && now.state === "Online";
  return arrived && now.state !== "Pending" && now.state !== "Failed";
}

/** Judges a request by the present state of its group, because an accepted one can still fail. */
function resultOf(verb: Verb, job: Job, sent: boolean, now?: Group): Result {
  if (!job.answer) return "In progress";
  // A move is refused while the group follows another one to the same node.
  if (job.answer === "refused" && verb !== "move") return "Refused";
  if (live.value && now && reached(verb, job, now)) return "Done";
  if (job.answer === "refused") return "Refused";
  if (!live.value) return "Unknown";
  if (!sent || now?.state === "Pending") return "In progress";
  return job.answer === "lost" ? "Unknown" : "Not completed";
}

/** Returns the cause of a migration or save that has failed since the batch began. */
const migrationFailure = (before: Group, now?: Group) =>
  now?.lastMigration?.id === before.lastMigration?.id ? undefined : now?.lastMigration?.failure;

const columns: Column<Job & { now?: Group; result: Result }>[] = [
  {
    title: "Group",
    cell: ({ group, now, error, result }) => (
      <>
        <strong>{group.name}</strong>
        {result !== "Done" && (
          <small class="sentence">{error ?? migrationFailure(group, now)}</small>
        )}
        {result === "Not completed" && (
          <small>
            <a href={href("groups", group.id)}>See why</a>
          </small>
        )}
      </>
    ),
  },
  { title: "Result", cell: ({ result }) => <Tag tone={tones[result]}>{result}</Tag> },
  { title: "State", cell: ({ now }) => <Status state={now?.state ?? "Deleted"} /> },
  { title: "Node", class: "wide", cell: ({ now }) => now?.owner },
];

interface Props {
  title: string;
  verb: Verb;
  batch: ReadonlySignal<Batch>;
}

/** The result for each group of a batch. Those that need attention come first. */
export function BatchResults({ title, verb, batch }: Props) {
  const { jobs, sent } = batch.value;
  const sending = jobs.some((job) => !job.answer);
  useUnsaved(sending);
  const rows = jobs
    .map((job) => {
      const now = groups.get(job.group.id);
      return { ...job, now, result: resultOf(verb, job, sent, now) };
    })
    .sort((a, b) => byUrgency.indexOf(tones[a.result]) - byUrgency.indexOf(tones[b.result]));
  const summary = Object.keys(tones).flatMap((result) => {
    const n = rows.filter((row) => row.result === result).length;
    return n > 0 ? `${n.toLocaleString("en")} ${result.toLowerCase()}` : [];
  });
  return (
    <FormDialog title={title}>
      <div aria-live="polite">
        <Notice tone={tones[rows[0]?.result ?? "Done"]}>{summary.join(", ")}.</Notice>
      </div>
      {sending && <p>Keep this tab open until all requests are sent.</p>}
      <div class="framed">
        <Table label="Results" columns={columns} rows={rows} rowKey={(row) => row.group.id} />
      </div>
    </FormDialog>
  );
}
