import { Fragment } from "preact";
import { NodeLink } from "./NodeLink";

/** The names of nodes, as links. */
export function NodeLinks({ names }: { names: string[] }) {
  return (
    <>
      {names.map((name, i) => (
        <Fragment key={name}>
          {i > 0 && ", "}
          <NodeLink name={name} />
        </Fragment>
      ))}
    </>
  );
}
