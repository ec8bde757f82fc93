import { ChevronRight } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import { cluster } from "../state/cluster";

interface Props {
  title: string;
  /** The pages above this one, as pairs of text and link. */
  parents?: [string, string][];
  badges?: ComponentChildren;
  subtitle?: ComponentChildren;
  actions?: ComponentChildren;
  children: ComponentChildren;
}

export function Page({ title, parents, badges, subtitle, actions, children }: Props) {
  const name = cluster.value?.name;
  useEffect(() => {
    document.title = `${title} · ${name}`;
  }, [title, name]);
  return (
    <div class="page">
      <header class="page-head">
        <div>
          {parents && (
            <nav class="crumbs" aria-label="Breadcrumbs">
              {parents.map(([text, link]) => (
                <a href={link} key={link}>
                  {text}
                  <ChevronRight />
                </a>
              ))}
            </nav>
          )}
          <div class="page-title">
            <h1>{title}</h1>
            {badges}
          </div>
          {subtitle && <p class="muted">{subtitle}</p>}
        </div>
        <div class="row">{actions}</div>
      </header>
      {children}
    </div>
  );
}
