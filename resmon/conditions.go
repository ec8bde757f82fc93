package resmon

import (
	"time"

	"clusd/internal/api/health"
	"clusd/internal/host/condition"
)

// The tasks that a monitor reports to Options.Conditions.
var (
	guardianTask = condition.Spec{Kind: health.FailoverImpaired, Text: "no guardian can be started", Advice: "fix that, because no resource can run there"}
	agentsTask   = condition.Spec{Kind: health.FailoverImpaired, Text: "clones cannot run", Advice: "fix that, and reload clusd there"}
	outputTask   = condition.Spec{Text: "the output of resources is dropped", Advice: "check that directory", Times: 2, Expires: 5 * time.Minute}
)
