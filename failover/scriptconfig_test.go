package failover

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"clusd/internal/api/migration"
)

// configure applies one line of a config block.
func configure(c *Config, w []string) error {
	if c.Nodes == nil || len(c.Nodes) == 0 && c.Cluster == (ClusterConfig{}) {
		c.Cluster = DefaultCluster()
	}
	switch w[0] {
	case "cluster":
		return setFields(&c.Cluster, w[1:])
	case "node":
		return configureNodes(c, w[1:])
	case "group":
		g := c.Groups[w[1]]
		if g == nil {
			d := DefaultGroup()
			g = &d
			g.Name = w[1]
			c.Groups[w[1]] = g
		}
		return setFields(g, w[2:])
	case "resource":
		r := c.Resources[w[1]]
		if r == nil {
			d := DefaultResource()
			r = &d
			r.Name = w[1]
			c.Resources[w[1]] = r
		}
		r.Group = w[2]
		return setFields(r, w[3:])
	case "set":
		t := c.Sets[w[1]]
		if t == nil {
			d := DefaultSet()
			t = &d
			t.Name = w[1]
			c.Sets[w[1]] = t
		}
		return setFields(t, w[2:])
	case "rule":
		r := &RuleConfig{Enabled: true}
		c.Rules[w[1]] = r
		return setFields(r, w[2:])
	case "remove":
		delete(c.Groups, w[1])
		delete(c.Resources, w[1])
		if n, err := nodeID(w[1]); err == nil {
			delete(c.Nodes, n)
		}
		return nil
	}
	return fmt.Errorf("unknown object %s", w[0])
}

func configureNodes(c *Config, w []string) error {
	var ids []uint32
	for _, word := range w {
		if strings.Contains(word, "=") {
			for _, id := range ids {
				if err := setFields(c.Nodes[id], []string{word}); err != nil {
					return err
				}
			}
			continue
		}
		id, err := nodeID(word)
		if err != nil {
			return err
		}
		ids = append(ids, id)
		if c.Nodes[id] == nil {
			c.Nodes[id] = &NodeConfig{Name: word}
		}
	}
	return nil
}

// short holds abbreviations of frequently set fields.
var short = map[string]string{
	"preferred": "preferredOwners", "failback": "autoFailback", "owners": "possibleOwners", "restart": "restartAction",
	"threshold": "restartThreshold", "period": "restartPeriod", "delay": "restartDelay", "retry": "retryPeriodOnFailure",
	"pending": "pendingTimeout", "needs": "providers", "setting": "startupSetting", "count": "startupCount",
}

// setFields sets fields by their JSON names: "online", "priority=3000", "preferred=n1,n2", "needs=a|b,c", "restartDelay=5s" (ms or s
// by the field), "x=max".
func setFields(to any, words []string) error {
	v := reflect.ValueOf(to).Elem()
	for _, word := range words {
		key, value, _ := strings.Cut(word, "=")
		if long := short[key]; long != "" {
			if v.Type() == reflect.TypeFor[SetConfig]() && key == "delay" {
				long = "startupDelay"
			}
			if v.Type() == reflect.TypeFor[SetConfig]() && key == "needs" {
				long = "dependsOn"
			}
			key = long
		}
		if key == "window" {
			start, end, _ := strings.Cut(value, "-")
			if err := setFields(to, []string{"failbackWindowStart=" + start, "failbackWindowEnd=" + end}); err != nil {
				return err
			}
			continue
		}
		f := v.FieldByNameFunc(func(name string) bool {
			sf, _ := v.Type().FieldByName(name)
			return strings.EqualFold(strings.TrimSuffix(sf.Tag.Get("json"), ",omitempty"), strings.TrimSuffix(key, ",omitempty"))
		})
		if !f.IsValid() {
			return fmt.Errorf("no field %s", key)
		}
		if err := setField(f, key, value); err != nil {
			return err
		}
	}
	return nil
}

func setField(f reflect.Value, key, value string) error {
	switch f.Interface().(type) {
	case bool:
		f.SetBool(value == "" || value == "1")
	case string, migration.Kind:
		if key == "type" { // a word of a script has no space
			value = strings.ReplaceAll(value, "_", " ")
		}
		f.SetString(value)
	case uint32:
		n, err := number(value, key)
		if err != nil {
			return err
		}
		f.SetUint(uint64(n))
	case []string:
		f.Set(reflect.ValueOf(split(value, ",")))
	case [][]string:
		var sets [][]string
		for _, set := range split(value, ",") {
			sets = append(sets, strings.Split(set, "|"))
		}
		f.Set(reflect.ValueOf(sets))
	case []uint32:
		if value == "all" {
			f.SetZero()
			return nil
		}
		nodes := []uint32{}
		for _, word := range split(value, ",") {
			n, err := nodeID(word)
			if err != nil {
				return err
			}
			nodes = append(nodes, n)
		}
		f.Set(reflect.ValueOf(nodes))
	}
	return nil
}

func split(s, sep string) []string {
	if s == "" {
		return nil
	}
	return strings.Split(s, sep)
}

// number reads a DWORD: "5", "max", or a time in the unit of the property ("5s", "15m", "2h").
func number(value, key string) (uint32, error) {
	if value == "max" {
		return Infinite, nil
	}
	if d, err := time.ParseDuration(value); err == nil && !strings.HasSuffix(value, "0") || strings.HasSuffix(value, "s") {
		unit := time.Millisecond
		switch key {
		case "failoverPeriod":
			unit = time.Hour
		case "startupDelay", "readyDelay", "groupDependencyTimeout", "quarantineDuration", "groupWaitDelay":
			unit = time.Second
		case "shutdownTimeout":
			unit = time.Minute
		}
		return uint32(d / unit), err
	}
	if n, err := nodeID(value); err == nil && strings.HasPrefix(value, "n") {
		return n, nil
	}
	n, err := strconv.ParseUint(value, 0, 32)
	return uint32(n), err
}
