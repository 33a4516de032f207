// Package rule is automation: rules that retry tasks, grow pools, restart workers and tell people.
//
// A rule fires inside the transaction that stores the cause, and all it does there is to store a run. Run carries runs on, each
// step in one transaction with the command or message that it issues and with its audit row, so a death of the server neither
// loses nor repeats one. Where a project has no rule, ingest pays one look into memory.
package rule
