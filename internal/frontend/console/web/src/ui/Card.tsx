import type { ComponentChildren } from "preact";

interface Props {
  title?: string;
  /** Shown at the end of the title's row. */
  aside?: ComponentChildren;
  /** The content reaches the card's edges, as tables do. */
  flush?: boolean;
  children: ComponentChildren;
}

export function Card({ title, aside, flush, children }: Props) {
  return (
    <section class="card" aria-label={title}>
      {title && (
        <header>
          <h2>{title}</h2>
          {aside}
        </header>
      )}
      <div class={flush ? undefined : "card-body"}>{children}</div>
    </section>
  );
}
