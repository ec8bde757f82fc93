// Package systemd tests clusd on machines that boot real systemd: services, containers, and the
// machines' own boot and shutdown.
package systemd
