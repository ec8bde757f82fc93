package control

// CallFileServer carries a fileserver.Request to an online File Server. It lacks the user bits, so
// no client can send it.
const CallFileServer = 0x01000d01
