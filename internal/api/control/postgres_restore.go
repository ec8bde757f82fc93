package control

// TestPostgreSQLRestore carries a postgres.RestoreTest to an instance of a database. It lacks the
// user bits, so no client can send it.
const TestPostgreSQLRestore = 0x0100080d
