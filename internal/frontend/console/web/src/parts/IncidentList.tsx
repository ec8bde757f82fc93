import { CircleCheck } from "lucide-preact";
import { useState } from "preact/hooks";
import { api, call } from "../api/client";
import type { Application, Incident } from "../api/types";
import { groups } from "../state/cluster";
import { href } from "../state/route";
import { useLoad } from "../state/useLoad";
import { Await } from "../ui/Await";
import { Empty } from "../ui/Empty";
import { clock, day, duration, moment } from "../ui/time";
import { ToneIcon } from "../ui/ToneIcon";

interface Props {
  /** The only application to show. */
  of?: Application;
  /** The number of incidents that are shown at first. */
  first: number;
}

/** The server lists no more incidents than this. */
const maxIncidents = 4096;

/** Returns a time, without its date if that is the date of an earlier time in the sentence. */
const after = (earlier: string, time: string) =>
  day(earlier) === day(time) ? clock(time) : moment(time);

function lengthOf({ downSeconds, beganBy, interruptions }: Incident) {
  const times = interruptions > 1 ? ` in ${interruptions} interruptions` : "";
  return `${beganBy ? "up to " : ""}${duration(downSeconds)}${times}`;
}

/** Says what followed an incident. The application may have moved again since. */
function endingOf(i: Incident, of?: Application) {
  if (i.outcome === "taken-offline") return "was then taken offline";
  if (i.outcome === "removed") return "was then removed";
  const group = groups.get(i.application);
  const there = of
    ? of.failover.verdict !== "not-running" && of.nodes.some((node) => node === i.to)
    : group?.state === "Online" && group.owner === i.to;
  return `${there ? "now runs" : "then ran"} on ${i.to}`;
}

/** Returns the sentence of an incident that follows the application's name. */
function describe(i: Incident, of?: Application) {
  const began = i.beganBy
    ? `a time between ${moment(i.began)} and ${after(i.began, i.beganBy)}`
    : moment(i.began);
  if (!i.ended) return `has been down since ${began}, because ${i.why}.`;
  const ended = after(i.beganBy ?? i.began, i.ended);
  return `was down from ${began} to ${ended} (${lengthOf(i)}), because ${i.why}, and ${endingOf(i, of)}.`;
}

function item(i: Incident, of?: Application) {
  const linked = !of && (groups.get(i.application) || i.application.startsWith("clone:"));
  return (
    <li key={i.id}>
      <ToneIcon tone={!i.ended ? "bad" : i.cause === "planned" ? "idle" : "warn"} />
      <div class="grow">
        <p>
          {linked ? (
            <a class="name" href={href("applications", i.application)}>
              {i.name}
            </a>
          ) : (
            <strong>{i.name}</strong>
          )}{" "}
          {describe(i, of)}
        </p>
        {i.beganBy && (
          <small>The cluster could not record the exact start. The earlier time counts.</small>
        )}
      </div>
    </li>
  );
}

/** The incidents that last, and then the newest, as sentences in the browser's time zone. */
export function IncidentList({ of, first }: Props) {
  const [shown, setShown] = useState(first);
  const query = { application: of?.id, limit: Math.min(shown + 1, maxIncidents) };
  const loaded = useLoad(
    JSON.stringify(query),
    () => call(api.GET("/incidents", { params: { query } })),
    { recorded: true },
  );

  function list(all: Incident[]) {
    if (all.length === 0) {
      return (
        <Empty icon={CircleCheck} title="No incident is recorded">
          An incident is a time in which an application should have served, and did not.
        </Empty>
      );
    }
    return (
      <ul class="incidents">
        {all.slice(0, shown).map((i) => item(i, of))}
        {all.length > shown && (
          <li>
            <button type="button" class="link" onClick={() => setShown(shown * 5)}>
              Show older incidents
            </button>
          </li>
        )}
      </ul>
    );
  }

  return <Await loaded={loaded}>{list}</Await>;
}
