import { CircleCheck, CircleMinus, CircleX, LoaderCircle, TriangleAlert } from "lucide-preact";
import type { Tone } from "./tone";

const icons = {
  good: CircleCheck,
  busy: LoaderCircle,
  warn: TriangleAlert,
  bad: CircleX,
  idle: CircleMinus,
};

export function ToneIcon({ tone }: { tone: Tone }) {
  const Icon = icons[tone];
  return <Icon class={`tone-icon ${tone}`} />;
}
