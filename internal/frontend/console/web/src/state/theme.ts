import { effect, signal } from "@preact/signals";

const key = "clusd-theme";
const system = matchMedia("(prefers-color-scheme: dark)");
const systemDark = signal(system.matches);
system.addEventListener("change", () => (systemDark.value = system.matches));

/** Calls fn with the local storage, unless the browser forbids it. */
function withStorage<T>(fn: (storage: Storage) => T) {
  try {
    return fn(localStorage);
  } catch {
    return undefined;
  }
}

const chosen = signal(withStorage((s) => s.getItem(key)));

export const isDark = () => (chosen.value ? chosen.value === "dark" : systemDark.value);

/** Switches the theme. If the result is the system's theme, the console follows the system again. */
export function toggleTheme() {
  const dark = !isDark();
  const choice = dark === systemDark.value ? null : dark ? "dark" : "light";
  chosen.value = choice;
  withStorage((s) => (choice ? s.setItem(key, choice) : s.removeItem(key)));
}

effect(() => {
  document.documentElement.dataset.theme = isDark() ? "dark" : "light";
});
