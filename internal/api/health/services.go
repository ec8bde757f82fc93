package health

import (
	"fmt"

	"clusd/internal/api/units"
)

// The kinds of findings about the unit of a stored Generic Service.
const (
	UnitNeeded Kind = "unit-needed"
	UnitShared Kind = "unit-shared"
)

// ServiceFault is a Generic Service that the cluster would refuse as a new resource.
type ServiceFault struct {
	ID, Name string
	Needed   string // its unit that every node needs, or ""
	Shared   string // what Rival has too, such as "the service redis-server", or ""
	Rival    string // such as `resource "Cache"`
}

func (a *assessment) judgeServices() {
	for _, f := range a.Services {
		add := func(kind Kind, text, detail, advice string) {
			p := a.add(kind, Object{ClassResource, f.ID, f.Name}, text, detail, advice)
			if a.update != nil { // the upgrade that reveals the fault must not stop half way
				p.Severity = Note
			}
		}
		if f.Needed != "" {
			add(UnitNeeded, fmt.Sprintf("resource %q has %s, which every node needs", f.Name, f.Needed), units.Needed(f.Needed),
				"delete it; "+units.StopWarning(f.Name, f.Needed))
		}
		if f.Shared != "" {
			add(UnitShared, fmt.Sprintf("resource %q and %s both have %s", f.Name, f.Rival, f.Shared),
				"a stop of one also stops the other", "keep only the resource of the whole service")
		}
	}
}
