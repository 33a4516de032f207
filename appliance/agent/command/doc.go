// Package command holds the durable commands of agents: issue, claim, delivery, result and timeout, and the ledger of
// deliveries that Explain reads.
package command
