package timing

import "time"

// Property is one of the cluster properties in Values.
type Property struct {
	Name  string
	Value *uint32
}

// Properties returns the fields of v with the names of their cluster properties.
func (v *Values) Properties() []Property {
	return []Property{
		{"SameSubnetDelay", &v.SameSubnetDelay},
		{"SameSubnetThreshold", &v.SameSubnetThreshold},
		{"CrossSubnetDelay", &v.CrossSubnetDelay},
		{"CrossSubnetThreshold", &v.CrossSubnetThreshold},
	}
}

// Default returns the values of the profile Standard. A new cluster gets them unless it selects
// another profile, and a reset of a property stores its value.
func Default() Values {
	v, _ := Profile(Standard) // the profile exists
	return v
}

// Effect is what a set of values means for a cluster. Its times are in seconds.
type Effect struct {
	Profile     string  `json:"profile"`
	CrossSubnet bool    `json:"crossSubnet"` // the cross-subnet pair sets the lease
	Lease       float64 `json:"leaseSeconds"`
	Silence     float64 `json:"silenceSeconds"`
	Takeover    float64 `json:"takeoverSeconds"`
}

// Effect returns the effect of v on a number of nodes. cross and the error are those of Constants.
func (v Values) Effect(cross bool, nodes int) (Effect, error) {
	used, err := v.Constants(cross)
	if err != nil {
		return Effect{}, err
	}
	near, err := v.Constants(false)
	seconds := func(d time.Duration) float64 { return float64(d.Milliseconds()) / 1000 }
	return Effect{
		Profile: v.Name(), CrossSubnet: used != near,
		Lease: seconds(used.Length), Silence: seconds(Silence(used)), Takeover: seconds(Takeover(used.ForNodes(nodes))),
	}, err
}
