package metrics

import (
	"maps"
	"testing"

	"clusd/internal/api/drbd"
	"clusd/internal/workload"
	"clusd/internal/workload/all"
)

func TestCopyMetrics(t *testing.T) {
	resyncing := drbd.Report{State: drbd.Resyncing, Connected: true, Percent: 25, RemainingBytes: 512}
	disk := &workload.Clone{Name: "a", Instances: []workload.Instance{{Node: "N1"}, {Node: "N2", Online: true, Report: resyncing.Encode()}}}
	got := gathered(t, func(g gauges) { all.Find(drbd.Type).Measure(disk, workloadGauges{g}) })
	maps.DeleteFunc(got, func(_ string, value float64) bool { return value == 0 })
	if want := map[string]float64{
		"clusd_disk_copy_state a N2 resyncing": 1, "clusd_disk_copy_connected a N2": 1,
		"clusd_disk_resync_done_ratio a N2": 0.25, "clusd_disk_resync_remaining_bytes a N2": 512,
	}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
