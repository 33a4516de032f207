// Package batch does one operation on many resources, a few at a time.
//
// A batch begins as a preview: every item gets a preflight that is not stored, and keeps what that said. Starting the batch is
// the consent to just that. Started batches are the queue. When an item's turn comes it gets a fresh preview of its own, and
// its job starts only if that stays within what was agreed.
//
// The job is made in the transaction that marks its item as running. Everything before that is in memory and changes nothing,
// so after a crash an item has its one job or none. Why an item waits is not stored: the function that holds it back tells it.
//
// A policy has one batch that never ends. Its items have no earlier preview; its Warden judges each when the job is made.
package batch
