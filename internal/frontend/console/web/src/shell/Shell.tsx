import { Fragment } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { preloadApplications } from "../state/applications";
import { cluster } from "../state/cluster";
import { closeDialog, closeDialogOfOtherPage, dialog } from "../state/dialog";
import { route } from "../state/route";
import { follow, live, outage } from "../state/stream";
import { Banners } from "./Banners";
import { CurrentPage } from "./CurrentPage";
import { askBeforeLeaving } from "./LeaveDialog";
import { listenForShortcuts } from "./shortcuts";
import { Sidebar } from "./Sidebar";
import { Splash } from "./Splash";
import { TaskList } from "./TaskList";

/** Everything that a user sees after logging in. */
export function Shell() {
  const main = useRef<HTMLElement>(null);
  const { page, id } = route.value;

  useLayoutEffect(() => {
    const stop = new AbortController();
    void follow(stop.signal);
    if (page === "") preloadApplications();
    return () => stop.abort();
  }, []);
  useLayoutEffect(listenForShortcuts, []);
  useLayoutEffect(askBeforeLeaving, []);
  useLayoutEffect(closeDialog, []); // that of an earlier session
  useLayoutEffect(() => {
    closeDialogOfOtherPage();
    scrollTo(0, 0);
    main.current?.focus({ preventScroll: true });
  }, [page, id]);

  if (!cluster.value) return <Splash problem={outage.value?.reason} />;
  return (
    <div class="shell">
      <button type="button" class="skip" onClick={() => main.current?.focus()}>
        Skip to the content
      </button>
      <Sidebar />
      <main ref={main} tabIndex={-1} class={live.value ? undefined : "stale"}>
        <Banners />
        <CurrentPage key={`${page}/${id}`} page={page} id={id} />
      </main>
      <TaskList />
      {/* A new dialog must not reuse the element of one that the browser has just closed. */}
      <Fragment key={dialog.value}>{dialog.value}</Fragment>
    </div>
  );
}
