import { TimelineCard } from "../parts/TimelineCard";
import { Page } from "../ui/Page";

export function TimelinePage() {
  return (
    <Page
      title="Timeline"
      subtitle="What the cluster decided, and why. Times are in your time zone."
    >
      <TimelineCard />
    </Page>
  );
}
