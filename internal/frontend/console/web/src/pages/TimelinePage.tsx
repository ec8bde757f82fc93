import { IncidentList } from "../parts/IncidentList";
import { TimelineCard } from "../parts/TimelineCard";
import { Card } from "../ui/Card";
import { Page } from "../ui/Page";

export function TimelinePage() {
  return (
    <Page
      title="Timeline"
      subtitle="When applications were down, what the cluster decided, and why. Times are in your time zone."
    >
      <Card title="Incidents" flush>
        <IncidentList first={4} />
      </Card>
      <TimelineCard />
    </Page>
  );
}
