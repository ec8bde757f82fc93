import { useState } from "preact/hooks";
import { problemLink, problemTone, remedy } from "../actions/problems";
import type { Problem } from "../api/types";
import { mayChange } from "../state/session";
import { ActionButton } from "../ui/ActionButton";
import { ToneIcon } from "../ui/ToneIcon";
import { Advice } from "./Advice";
import { Excerpt } from "./Excerpt";

const step = 5;

function item(p: Problem) {
  const [link, action] = [problemLink(p), mayChange.value && remedy(p)];
  // The headline ends at the first colon that is not in a quoted name.
  const [, headline = p.text, detail] = /^((?:[^":]|"[^"]*")*): (.*)$/s.exec(p.text) ?? [];
  const advice = action
    ? `${p.byHand ? `${p.byHand}, then choose` : "choose"} “${action.label}”`
    : p.advice;
  return (
    <li key={p.text}>
      <ToneIcon tone={problemTone(p)} />
      <div class="grow">
        <strong class="sentence">{headline}</strong>
        {detail && <p class="sentence">{detail}</p>}
        <Excerpt lines={p.output} />
        {advice && <Advice text={advice} />}
      </div>
      <div class="row">
        {link && link !== location.hash && <a href={link}>Details</a>}
        {action && <ActionButton action={action} />}
      </div>
    </li>
  );
}

/** What is wrong, what to do, and a button that does it. */
export function ProblemList({ problems }: { problems: Problem[] }) {
  const [limit, setLimit] = useState(step);
  return (
    <ul class="problems">
      {problems.slice(0, limit).map(item)}
      {problems.length > limit && (
        <li>
          <button type="button" class="link" onClick={() => setLimit(limit * step)}>
            Show more ({problems.length - limit} hidden)
          </button>
        </li>
      )}
    </ul>
  );
}
