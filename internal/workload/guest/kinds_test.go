package guest

import (
	"testing"

	"clusd/internal/testkit/tooltest"
	"clusd/resmon/types"
)

// The type explains what is wrong with its properties before they are stored.
func TestCheck(t *testing.T) {
	type p = types.Properties
	for _, c := range []struct {
		properties p
		want       string // part of the reason; "" is valid
	}{
		{p{"Domain": "web", "URI": "qemu:///system"}, ""},
		{p{"URI": "qemu+ssh://host/system"}, "not a local hypervisor"},
		{p{"Domain": "-c"}, "not a valid"},
		{p{"Domain": "101"}, "write the name"},
		{p{"Domain": "6695eb01-f6a4-8304-79aa-97f2502e193f"}, "write the name"},
		{p{"Domain": "web-101"}, ""},
		{p{"OfflineAction": uint32(4)}, "0 to 3"},
	} {
		tooltest.WantValidation(t, []types.Kind{Kind()}, "Virtual Machine", c.properties, c.want)
	}
}
