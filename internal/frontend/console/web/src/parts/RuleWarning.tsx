import { groups } from "../state/cluster";
import { Notice } from "../ui/Notice";
import { listNames } from "../ui/text";
import type { Rule } from "./ruleTypes";

/** Warns that a hard rule can move running groups, and says where they run. */
export function RuleWarning({ rule }: { rule: Rule }) {
  const members = new Set(rule.groups);
  const running = groups.all.filter((g) => members.has(g.name) && g.state !== "Offline");
  if (rule.soft || !rule.enabled || members.size < 2 || running.length === 0) return null;
  return (
    <Notice tone="warn">
      A hard rule moves running groups that violate it, which interrupts their clients. Running now:{" "}
      {listNames(running.map((g) => `${g.name} on ${g.owner}`))}.
    </Notice>
  );
}
