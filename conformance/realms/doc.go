// Package realms tests a node in a Kerberos realm, using Debian's packages of a Samba domain
// controller, an MIT KDC and Samba's clients. The tests create network namespaces so that each
// server can use its required ports and names. They need root.
package realms
