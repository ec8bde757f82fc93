// Package management tests WS-Management, DCOM, WMI, MS-CSVP and SMB on real nodes, with clients
// that others wrote.
package management
