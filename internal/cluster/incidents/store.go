package incidents

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/application"
)

// The names of the hidden records.
const (
	headRecord     = registry.HiddenIncidents + "head"
	applicationsAt = registry.HiddenIncidents + `application\`
	settledAt      = registry.HiddenIncidents + `settled\`
)

// Capacity is the number of settled incidents that are kept. Availability does not depend on them.
const Capacity = 4096

// head has the position in the ring of settled incidents, and one reading of both clocks.
type head struct {
	Next uint64 `json:"next"` // the number of the next settled incident

	Wall        time.Time     `json:"wall"`
	ClusterTime time.Duration `json:"clusterTime"`
	Epoch       uint64        `json:"epoch"`
}

func settledRecord(n uint64) string { return fmt.Sprintf("%s%04d", settledAt, n%Capacity) }

// read leaves v as it is if the record is absent.
func read(tx *registry.Tx, name string, v any) error {
	data, err := tx.Hidden(name)
	if err != nil || data == nil {
		return err
	}
	return decode(name, data, v)
}

func decode(name string, data []byte, v any) error {
	if err := json.Unmarshal(data, v); err != nil {
		return fmt.Errorf("hidden record %s: %w", name, err)
	}
	return nil
}

func write(tx *registry.Tx, name string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("hidden record %s: %w", name, err)
	}
	return tx.SetHidden(name, data)
}

func readRecords(tx *registry.Tx) (map[string]*record, error) {
	records := map[string]*record{}
	err := tx.EachHidden(applicationsAt, func(name string, data []byte) error {
		r := &record{}
		records[strings.TrimPrefix(name, applicationsAt)] = r
		return decode(name, data, r)
	})
	return records, err
}

// Summary is the recorded past of an application.
type Summary struct {
	Name         string
	State        State
	Availability *application.Availability
	Incident     *application.Incident // the one that lasts, or nil
	Served       map[string]time.Time  // by node: when it last stopped serving there
	MoveSeconds  float64               // the length of its last planned interruption
}

// Summaries returns, by ID, the applications that have served.
func Summaries(tx *registry.Tx, now time.Time) (map[string]Summary, error) {
	records, err := readRecords(tx)
	if err != nil {
		return nil, err
	}
	summaries := make(map[string]Summary, len(records))
	for id, r := range records {
		s := Summary{Name: r.Name, State: r.State, Availability: r.availability(now), Served: r.Served, MoveSeconds: r.MoveSeconds}
		if r.State == Down {
			s.Incident = r.current(now)
		}
		summaries[id] = s
	}
	return summaries, nil
}

// List returns the incidents that a question selects. Those that last come first, and then the
// newest. The result is not nil.
func List(tx *registry.Tx, q application.Question, now time.Time) ([]application.Incident, error) {
	records, err := readRecords(tx)
	if err != nil {
		return nil, err
	}
	selects := func(i *application.Incident) bool {
		r := records[i.Application]
		named := q.Application == "" || registry.SameName(q.Application, i.Application) ||
			registry.SameName(q.Application, i.Name) || r != nil && registry.SameName(q.Application, r.Name)
		return named && (i.Lasts() || !i.Ended.Before(q.Since))
	}
	limit := cmp.Or(max(q.Limit, 0), application.DefaultLimit)
	list, err := listSettled(tx, selects, q.Since, limit)
	if err != nil {
		return nil, err
	}
	for n := range list {
		list[n].Text = records[list[n].Application].describe(&list[n])
	}
	for _, r := range records {
		if i := r.current(now); i != nil && selects(i) {
			list = append(list, *i)
		}
	}
	end := func(i *application.Incident) time.Time { return cmp.Or(i.Ended, now.Add(day)) }
	slices.SortFunc(list, func(a, b application.Incident) int {
		return cmp.Or(end(&b).Compare(end(&a)), b.Began.Compare(a.Began), cmp.Compare(a.Name, b.Name))
	})
	return list[:min(len(list), limit)], nil
}

// listSettled reads the ring backwards. Incidents enter it in the order of their ends, give or take
// settleTime.
func listSettled(tx *registry.Tx, selects func(*application.Incident) bool, since time.Time, limit int) ([]application.Incident, error) {
	var h head
	if err := read(tx, headRecord, &h); err != nil {
		return nil, err
	}
	list := []application.Incident{}
	for n := h.Next; n > 0 && h.Next-n < Capacity && len(list) < limit; n-- {
		var i application.Incident
		if err := read(tx, settledRecord(n-1), &i); err != nil {
			return nil, err
		}
		if i.Ended.Add(settleTime).Before(since) {
			break
		}
		if selects(&i) {
			list = append(list, i)
		}
	}
	return list, nil
}
