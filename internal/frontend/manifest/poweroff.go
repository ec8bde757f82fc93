package manifest

import (
	"errors"
	"maps"

	"clusd/internal/api/control"
	"clusd/internal/api/health"
	"clusd/internal/frontend/ops"
	"clusd/opnums/win32"
)

// waitProperty is the private property of a group for which the key waitForPowerOff stands.
const waitProperty = "WaitForPowerOff"

func isWaitProperty(key string) bool {
	name, _, _ := ops.CutType(key)
	return fold(name) == fold(waitProperty)
}

// groupProperties returns the declared properties of a group, including that of waitForPowerOff.
func (p *planner) groupProperties(g *groupSpec) map[string]value {
	if g.WaitForPowerOff == nil {
		return g.Properties
	}
	want := value{text: "0"}
	if *g.WaitForPowerOff {
		want.text = "1"
		p.checkServerWaits(g)
	}
	all := map[string]value{waitProperty: want}
	for key, v := range g.Properties {
		if !isWaitProperty(key) {
			all[key] = v
		} else if v.text != want.text {
			p.of(&g.object, "waitForPowerOff contradicts the property %s: remove one of them", waitProperty)
		}
	}
	return all
}

// checkServerWaits refuses a server that would store the property and ignore it. control.Health is
// of the same release as the property.
func (p *planner) checkServerWaits(g *groupSpec) {
	if p.waitChecked || p.failure.err != nil {
		return
	}
	p.waitChecked = true
	err := ops.Call(p.c, control.Health, control.None{}, new(health.Report))
	if errors.Is(err, ops.ErrNoBulk) || errors.Is(err, win32.ErrInvalidParameter) {
		p.of(&g.object, "this server would ignore waitForPowerOff: upgrade all nodes first")
		return
	}
	p.failure.err = err
}

// declareWait replaces an exported property WaitForPowerOff with the key.
func (g *groupSpec) declareWait() {
	maps.DeleteFunc(g.Properties, func(key string, v value) bool {
		if isWaitProperty(key) && v.text == "1" {
			g.WaitForPowerOff = new(true)
			return true
		}
		return false
	})
}
