package config

import "clusd/internal/yamltext"

// windowsKeys returns the configuration keys for the protocols that Windows' tools use besides
// ClusAPI.
func windowsKeys() []key {
	return []key{
		{"windows.management", "false", false, "true, false", func(c *Config, v string) (ok bool) {
			c.Management, ok = yamltext.Bool(v)
			return ok
		}},
	}
}
