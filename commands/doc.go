// Package commands is the root of the command line. It builds one cobra tree from the packages queues, rooms, archive and
// admin, which share package cli, and holds what spans them: help groups, error reports, --web and `commands explain`.
// Tests that need the whole tree or a server are here too, so that they are linked once.
//
// The name invites a question: the durable commands that agents execute are not here. They are domain objects and live
// in appliance/agent. `signalbox commands …` is only a client of their REST API.
package commands
