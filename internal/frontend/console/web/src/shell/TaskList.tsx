import { X } from "lucide-preact";
import { dismiss, tasks } from "../state/tasks";
import { ToneIcon } from "../ui/ToneIcon";

const tones = { running: "busy", done: "good", failed: "bad" } as const;

/** The progress of the user's requests. A failure stays until it is dismissed. */
export function TaskList() {
  return (
    <section class="tasks" aria-label="Tasks" aria-live="polite">
      {tasks.value.map((t) => (
        <div key={t.id} class="card">
          <ToneIcon tone={tones[t.status]} />
          <div class="grow">
            <strong>
              {t.title}
              {t.status === "failed" && ": not completed"}
            </strong>
            <p class="muted sentence">{t.text}</p>
            {t.fraction !== undefined && <progress aria-label={t.title} value={t.fraction} />}
            {t.status === "failed" && t.link && <a href={t.link}>See why</a>}
          </div>
          <button type="button" class="icon" aria-label="Dismiss" onClick={() => dismiss(t.id)}>
            <X />
          </button>
        </div>
      ))}
    </section>
  );
}
