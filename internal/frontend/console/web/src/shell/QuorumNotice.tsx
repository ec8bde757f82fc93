import type { ComponentChildren } from "preact";
import type { ErrorBody } from "../api/types";
import { Advice } from "../parts/Advice";
import { Notice } from "../ui/Notice";
import { capitalize } from "../ui/text";

/** Says that the node has no quorum, whom it cannot reach, and what to do. */
export function QuorumNotice({
  lost,
  children,
}: {
  lost: ErrorBody;
  children?: ComponentChildren;
}) {
  return (
    <Notice tone="bad">
      <strong>{capitalize(lost.message)}.</strong> A node without quorum runs no groups.
      <Advice text={lost.explanation} />
      {children}
    </Notice>
  );
}
