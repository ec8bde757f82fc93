import { LogOut, Menu, Moon, Search, Sun } from "lucide-preact";
import { useEffect, useState } from "preact/hooks";
import { problemTone } from "../actions/problems";
import { accessNames } from "../parts/accessNames";
import { cluster, overview } from "../state/cluster";
import { href, route } from "../state/route";
import { logOut, session } from "../state/session";
import { live } from "../state/stream";
import { runTask } from "../state/tasks";
import { isDark, toggleTheme } from "../state/theme";
import { Tag } from "../ui/Tag";
import { sectionOf, sections } from "./sections";
import { openSearch } from "./shortcuts";

/** The navigation. On a phone it is a bar at the top, which unfolds. */
export function Sidebar() {
  const [open, setOpen] = useState(false);
  useEffect(() => setOpen(false), [route.value]);
  const problems = overview.value?.problems ?? [];
  const theme = `Use the ${isDark() ? "light" : "dark"} theme`;
  return (
    <aside class={open ? "sidebar open" : "sidebar"}>
      <div class="brand">
        <img src="icon.svg" alt="" width={32} height={32} />
        <div class="grow">
          <strong class="clip">{cluster.value?.name}</strong>
          <small class={`link-state clip ${live.value ? "good" : "warn"}`}>
            {live.value ? `Live from ${cluster.value?.node}` : "Reconnecting"}
          </small>
        </div>
        <button
          type="button"
          class="icon narrow"
          aria-label="Navigation"
          aria-expanded={open}
          onClick={() => setOpen(!open)}
        >
          <Menu />
        </button>
      </div>
      <button type="button" class="search-button" aria-keyshortcuts="/" onClick={openSearch}>
        <Search />
        <span class="grow">Search</span>
        <kbd aria-hidden>/</kbd>
      </button>
      <nav aria-label="Main">
        {sections.map(({ page, title, key, icon: Icon }) => (
          <a
            key={page}
            href={href(page)}
            title={`Shortcut: g, then ${key}`}
            aria-current={sectionOf(route.value.page) === page ? "page" : undefined}
          >
            <Icon />
            <span class="grow">{title}</span>
            {page === "" && problems.length > 0 && (
              <Tag tone={problems.every((p) => problemTone(p) === "warn") ? "warn" : "bad"}>
                {problems.length}
              </Tag>
            )}
          </a>
        ))}
      </nav>
      <footer class="row">
        <div class="grow">
          <strong class="clip">{session.value?.user}</strong>
          <small>{session.value && accessNames[session.value.access]}</small>
        </div>
        <button type="button" class="icon" aria-label={theme} title={theme} onClick={toggleTheme}>
          {isDark() ? <Sun /> : <Moon />}
        </button>
        <button
          type="button"
          class="icon"
          aria-label="Log out"
          title="Log out"
          onClick={() => runTask({ title: "Log out", request: logOut })}
        >
          <LogOut />
        </button>
      </footer>
    </aside>
  );
}
