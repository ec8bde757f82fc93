package clusdb

// DefaultReserve is the default of Options.Reserve. Whoever else writes to the database's file
// system, such as a backup, must leave this much free.
const DefaultReserve = 512 << 20
