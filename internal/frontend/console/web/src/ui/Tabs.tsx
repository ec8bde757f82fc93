import type { ComponentChildren } from "preact";
import { href, route } from "../state/route";

/** The parts of an object's page by title. Each has its own address; the first is the default. */
export function Tabs({ tabs }: { tabs: Record<string, ComponentChildren> }) {
  const { page, id, tab } = route.value;
  const titles = Object.keys(tabs);
  const current = titles.find((t) => t.toLowerCase() === tab) ?? titles[0] ?? "";
  return (
    <>
      <nav class="tabs" aria-label="Sections">
        {titles.map((title) => (
          <a
            key={title}
            href={href(page, id, title.toLowerCase())}
            aria-current={title === current ? "page" : undefined}
          >
            {title}
          </a>
        ))}
      </nav>
      <div class="stack" key={current}>
        {tabs[current]}
      </div>
    </>
  );
}
