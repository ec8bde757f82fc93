import type { Schemas } from "../api/types";
import { Notice } from "../ui/Notice";

/** Names the nodes whose part of an answer is missing. */
export function MissingNodes({ missing }: { missing: Schemas["MissingNode"][] }) {
  return (
    <>
      {missing.map(({ node, reason }) => (
        <Notice key={node} tone="warn">
          The answer of {node} is missing: {reason}
        </Notice>
      ))}
    </>
  );
}
