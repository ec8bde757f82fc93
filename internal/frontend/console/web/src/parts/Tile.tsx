import type { ComponentChildren } from "preact";

interface Props {
  label: string;
  link: string;
  value: ComponentChildren;
  children?: ComponentChildren;
}

/** One figure of the overview, which links to its page. */
export function Tile({ label, link, value, children }: Props) {
  return (
    <a class="card tile" href={link}>
      <span class="muted">{label}</span>
      <strong>{value}</strong>
      {children}
    </a>
  );
}
