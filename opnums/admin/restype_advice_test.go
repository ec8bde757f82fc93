package admin

import (
	"testing"

	"clusd/clusdb/schema"
)

func TestUnknownTypeNamesItsCounterpart(t *testing.T) {
	t.Parallel()
	s := sessionOf(t, newCluster(t), administrators)
	for name, want := range map[string]string{"Systemd:nginx": `ServiceName="nginx"`, "ocf::heartbeat:ipaddr2": `"IP Address"`} {
		_, err := s.Find(schema.ClassResourceType, name)
		wantRefusal(t, err, want)
	}
}
