import type { HistoryEntry } from "../api/types";
import { groups } from "../state/cluster";
import { href } from "../state/route";
import { Facts } from "../ui/Facts";
import { Tag } from "../ui/Tag";
import { words } from "../ui/text";
import { clock, moment } from "../ui/time";
import type { Tone } from "../ui/tone";
import { Excerpt } from "./Excerpt";
import { Hop } from "./Hop";

const moves: Record<string, [string, Tone]> = {
  "node-loss": ["Node lost", "bad"],
  failover: ["Failover", "bad"],
  return: ["Returned", "warn"],
  rescue: ["Rescued", "warn"],
  move: ["Moved", "busy"],
  drain: ["Drained", "busy"],
  leave: ["Node stopped", "busy"],
  evict: ["Node evicted", "busy"],
  placement: ["Placed", "idle"],
};

/** The tones of the events of nodes. The others are neutral. */
const events: Record<string, Tone> = {
  up: "good",
  lost: "bad",
  quarantined: "bad",
  "drain-failed": "bad",
  paused: "warn",
  stopped: "warn",
};

/** One decision of the cluster, or one event of a node, with its reason. A brief entry shows only the cause. */
export function TimelineEntry({ entry: e, brief }: { entry: HistoryEntry; brief?: boolean }) {
  const [label, tone]: [string, Tone] = e.move
    ? (moves[e.move.kind] ?? [words(e.move.kind), "busy"])
    : e.event
      ? [words(e.event.replace("-", " ")), events[e.event] ?? "idle"]
      : ["", e.output?.length ? "bad" : "idle"];
  const what = e.what.startsWith(`${e.group}: `) ? e.what.slice(`${e.group}: `.length) : e.what;
  const exists = e.groupId && groups.get(e.groupId);
  return (
    <li class={tone}>
      <time dateTime={e.time} title={moment(e.time)}>
        {clock(e.time)}
      </time>
      <div>
        <div class="headline">
          {exists ? (
            <a class="name" href={href("groups", exists.id)}>
              {e.group}
            </a>
          ) : (
            e.group && <strong>{e.group}</strong>
          )}
          {e.move ? <Hop {...e.move} /> : <span>{what}</span>}
          {label && <Tag tone={tone}>{label}</Tag>}
        </div>
        {brief ? (
          <p class="muted">{e.cause}</p>
        ) : (
          <Facts
            items={{ Cause: e.cause, Account: e.account, Rule: e.rule, Considered: e.considered }}
          />
        )}
        {!brief && <Excerpt lines={e.output} />}
      </div>
    </li>
  );
}
