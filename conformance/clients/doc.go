// Package clients tests clusd with third-party clients: Samba's rpcclient and smbtorture, impacket
// and go-msrpc. tshark dissects recorded sessions. All tests share one temporary cluster, which
// TestMain starts on its own loopback address. The tests run the binary in CLUSD_BIN, or build one
// if that is unset.
package clients
