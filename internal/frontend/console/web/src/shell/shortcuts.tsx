import { SearchDialog } from "../dialogs/SearchDialog";
import { dialog, openDialog } from "../state/dialog";
import { go, href } from "../state/route";
import { sections } from "./sections";

export const openSearch = () => openDialog(<SearchDialog />);

/** Handles the keyboard shortcuts until the returned function is called. */
export function listenForShortcuts() {
  let afterG = false;
  function onKeyDown(event: KeyboardEvent) {
    const { key, target } = event;
    const typing = target instanceof Element && target.matches("input, textarea, select");
    const modified = event.ctrlKey || event.metaKey || event.altKey;
    const plain = !typing && !modified;
    const section = afterG && plain ? sections.find((s) => s.key === key) : undefined;
    afterG = plain && !section && key === "g";
    if (dialog.value) return;
    if (section) go(href(section.page));
    if ((plain && key === "/") || (modified && key === "k")) {
      event.preventDefault();
      openSearch();
    }
  }
  addEventListener("keydown", onKeyDown);
  return () => removeEventListener("keydown", onKeyDown);
}
