import { SearchX } from "lucide-preact";
import { href } from "../state/route";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Page } from "../ui/Page";

export function MissingPage() {
  return (
    <Page title="Not found">
      <Card>
        <Empty
          icon={SearchX}
          title="There is nothing at this address"
          action={<a href={href()}>Go to the applications</a>}
        >
          The object may have been deleted.
        </Empty>
      </Card>
    </Page>
  );
}
