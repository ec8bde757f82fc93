// Package dnsdomain finds the DNS domain of this machine. It asks no name server.
package dnsdomain

import (
	"os"
	"regexp"
	"strings"

	"github.com/miekg/dns"
)

// Fallback is the domain of a machine that names none. The top-level domain "internal" is reserved
// for private use, so no public server answers for a name in it.
const Fallback = "cluster.internal"

// maxLength leaves room for a host's label in the 253 characters of a name.
const maxLength = 253 - 64

var wellFormed = regexp.MustCompile(`^[a-z0-9-]{1,63}(\.[a-z0-9-]{1,63})*$`)

// Local returns the domain in the host name, or else the resolver's first search domain, or else
// Fallback.
func Local() string {
	host, _ := os.Hostname() // without a host name, the other sources apply
	return find(host, "/etc/resolv.conf")
}

func find(host, resolverFile string) string {
	_, own, _ := strings.Cut(host, ".")
	candidates := []string{own}
	if resolver, err := dns.ClientConfigFromFile(resolverFile); err == nil {
		candidates = append(candidates, resolver.Search...)
	}
	for _, domain := range candidates {
		domain = strings.ToLower(strings.TrimSuffix(domain, "."))
		// Installers write "localdomain" where the machine has no domain.
		if domain != "localdomain" && len(domain) <= maxLength && wellFormed.MatchString(domain) {
			return domain
		}
	}
	return Fallback
}
