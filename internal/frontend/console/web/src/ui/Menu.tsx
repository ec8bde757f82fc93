import { Ellipsis } from "lucide-preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Action } from "../actions/action";
import { live } from "../state/stream";

const gap = 4;

/** Puts the list below its button, or above it if the window has no room below. */
function place(list: HTMLElement, button: HTMLElement) {
  const { top, bottom, right } = button.getBoundingClientRect();
  const fits = bottom + gap + list.offsetHeight < innerHeight;
  list.style.top = `${fits ? bottom + gap : Math.max(gap, top - gap - list.offsetHeight)}px`;
  list.style.left = `${Math.max(gap, right - list.offsetWidth)}px`;
}

/** A button that opens a list of actions. It renders nothing if there are none. */
export function Menu({ label, actions }: { label: string; actions: Action[] }) {
  const [open, setOpen] = useState(false);
  const button = useRef<HTMLButtonElement>(null);
  const list = useRef<HTMLDivElement>(null);

  useLayoutEffect(() => {
    const follow = () => list.current && button.current && place(list.current, button.current);
    if (!open) return;
    follow();
    list.current?.querySelector("button")?.focus();
    addEventListener("scroll", follow, true);
    return () => removeEventListener("scroll", follow, true);
  }, [open]);

  function close() {
    setOpen(false);
    button.current?.focus();
  }

  function onKeyDown(event: KeyboardEvent) {
    const items = [...(list.current?.querySelectorAll("button") ?? [])];
    const at = items.findIndex((item) => item === document.activeElement);
    const to = { ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: -1 }[event.key];
    if (event.key === "Escape" || event.key === "Tab") close();
    if (to === undefined) return;
    event.preventDefault();
    items.at(to % items.length)?.focus();
  }

  function choose(action: Action) {
    if (action.disabled) return;
    close();
    action.run();
  }

  if (actions.length === 0) return null;
  return (
    <>
      <button
        ref={button}
        type="button"
        class="icon"
        aria-label={label}
        aria-haspopup="menu"
        aria-expanded={open}
        disabled={!live.value}
        onClick={() => setOpen(true)}
      >
        <Ellipsis />
      </button>
      {open && <div class="menu-backdrop" onClick={close} />}
      {open && (
        <div ref={list} class="menu" role="menu" aria-label={label} onKeyDown={onKeyDown}>
          {actions.map((a) => (
            <button
              key={a.label}
              type="button"
              role="menuitem"
              class={a.danger && !a.disabled ? "bad" : undefined}
              aria-disabled={Boolean(a.disabled)}
              onClick={() => choose(a)}
            >
              <a.icon />
              <span>
                {a.label}
                {a.disabled && <small>{a.disabled}</small>}
              </span>
            </button>
          ))}
        </div>
      )}
    </>
  );
}
