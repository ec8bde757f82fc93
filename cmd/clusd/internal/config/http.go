package config

import (
	"cmp"
	"path/filepath"

	"clusd/internal/api/alert"
	"clusd/internal/text/yamltext"
)

const allowedHTTPPort = "1 to 65535, or off"

// setPortOrOff parses the port of an optional listener. It stores off as 0.
func setPortOrOff(port *uint16, v string) bool {
	*port = 0
	return v == "off" || setPort(port, v) && *port != 0
}

// httpKeys returns the configuration keys for the HTTP API and for the receivers of events.
func httpKeys() []key {
	return []key{
		{"http.port", "off", false, allowedHTTPPort, func(c *Config, v string) bool { return setPortOrOff(&c.HTTPPort, v) }},
		{"http.channel_binding", "true", false, "true, false", func(c *Config, v string) (ok bool) {
			c.HTTPChannelBinding, ok = yamltext.Bool(v)
			return ok
		}},
		{"events.webhook", "", false, "a URL that begins with https:// or http://, or nothing", func(c *Config, v string) bool {
			c.EventWebhook = v
			return v == "" || alert.CheckURL(v) == nil
		}},
		{"events.script", "", false, "the absolute path of a program, or nothing", func(c *Config, v string) bool {
			c.EventScript = v
			return v == "" || filepath.IsAbs(v)
		}},
	}
}

// ClusterCertificateFile returns the path of the certificate that all nodes present for the HTTP API,
// unless tls.certificate is set.
func (c *Config) ClusterCertificateFile() string { return filepath.Join(c.Dir, "cluster.crt") }

// tlsKeys returns the configuration keys for the certificate of the HTTP listeners.
func tlsKeys() []key {
	return []key{
		{"tls.certificate", "", false, "an absolute path, or nothing for a self-signed certificate", func(c *Config, v string) bool {
			c.tlsCertificate = v
			return v == "" || filepath.IsAbs(v)
		}},
		{"tls.key", "", false, "an absolute path, or nothing if the certificate's file has the key", func(c *Config, v string) bool {
			c.tlsKey = v
			return v == "" || filepath.IsAbs(v)
		}},
	}
}

// TLSFiles returns the paths of the certificate and key of the HTTP listeners, and whether the node
// makes them itself.
func (c *Config) TLSFiles() (certificate, key string, selfSigned bool) {
	if c.tlsCertificate == "" {
		return filepath.Join(c.Dir, "tls.crt"), filepath.Join(c.Dir, "tls.key"), true
	}
	return c.tlsCertificate, cmp.Or(c.tlsKey, c.tlsCertificate), false
}
