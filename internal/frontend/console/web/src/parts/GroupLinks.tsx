import { Fragment } from "preact";
import { groups, resources } from "../state/cluster";
import { href } from "../state/route";

const maxLinks = 20;

/** The names of groups, or of the roles of clones, as links. */
export function GroupLinks({ names }: { names: string[] }) {
  const idOf = (name: string) => groups.named(name)?.id ?? resources.named(name)?.groupId ?? name;
  return (
    <span class="links">
      {names.slice(0, maxLinks).map((name, i) => (
        <Fragment key={name}>
          {i > 0 && ", "}
          <a href={href("groups", idOf(name))}>{name}</a>
        </Fragment>
      ))}
      {names.length > maxLinks && ` and ${names.length - maxLinks} more`}
    </span>
  );
}
