import type { Forecast } from "../api/types";
import type { Loaded } from "../state/useLoad";
import { Await } from "../ui/Await";
import { Notice } from "../ui/Notice";
import { Status } from "../ui/Status";
import { Table, type Column } from "../ui/Table";
import { Tag } from "../ui/Tag";
import { count, listNames } from "../ui/text";
import { urgency } from "../ui/tone";
import { Hop } from "./Hop";

type Effect = Forecast["groups"][number];

const reboots = (e: Effect) => e.migration === "none";

function guestTag(e: Effect) {
  if (!e.migration) return null;
  if (reboots(e)) return <Tag tone="bad">Reboot</Tag>;
  return <Tag>{e.migration === "live" ? "Live migration" : "Quick migration"}</Tag>;
}

/** Orders the effects so that outages come first, and then reboots. */
const byHarm = (a: Effect, b: Effect) =>
  urgency(a.state) - urgency(b.state) || Number(reboots(b)) - Number(reboots(a));

const columns: Column<Effect>[] = [
  {
    title: "Group",
    cell: (e) => (
      <>
        <strong>{e.group}</strong> {guestTag(e)}
        {e.guests && <small>{e.guests}</small>}
        {e.why && <small>{e.why}</small>}
      </>
    ),
  },
  { title: "Node", cell: (e) => (e.to && e.to !== e.from ? <Hop {...e} /> : e.from) },
  { title: "Afterwards", cell: (e) => <Status state={e.state} /> },
];

function describe({ groups, keepsQuorum, refused, warnings }: Forecast) {
  if (refused) return <Notice tone="bad">The cluster would refuse this: {refused.message}</Notice>;
  if (!keepsQuorum) {
    return <Notice tone="bad">The cluster would lose quorum, and all groups would stop.</Notice>;
  }
  if (groups.length === 0) return <p class="muted">No group would move or change its state.</p>;
  const down = groups.filter((e) => e.outage).length;
  const online = groups.filter((e) => e.state === "Online").length;
  const rebooted = groups.filter(reboots).map((e) => e.group);
  return (
    <>
      {rebooted.length > 0 && (
        <Notice tone="bad">Virtual machines would reboot in {listNames(rebooted)}.</Notice>
      )}
      <Notice tone={down > 0 || rebooted.length > 0 || warnings ? "warn" : "good"}>
        {down > 0
          ? `${count(down, "group")} would not be online afterwards.`
          : online > 0
            ? `${count(online, "group")} would be online afterwards.`
            : "No service would be lost."}
      </Notice>
      <div class="framed">
        <Table
          label="Affected groups"
          columns={columns}
          rows={groups.toSorted(byHarm)}
          rowKey={(e) => e.id}
        />
      </div>
    </>
  );
}

export function ForecastView({ loaded, heading }: { loaded: Loaded<Forecast>; heading?: string }) {
  return (
    <section class="forecast" aria-live="polite">
      <h3>{heading ?? "What would happen"}</h3>
      <Await loaded={loaded}>{describe}</Await>
      {loaded.data?.warnings?.map((text) => (
        <Notice key={text} tone="warn">
          {text}
        </Notice>
      ))}
    </section>
  );
}
