package commands

import (
	"maps"
	"slices"

	"github.com/spf13/cobra"
)

// topCommands make the commands below the root, by their names.
var topCommands = map[string]func(*options) *cobra.Command{
	"serve":         newServeCommand,
	"config":        newConfigCommand,
	"status":        newStatusCommand,
	"healthcheck":   newHealthcheckCommand,
	"tls":           newTLSCommand,
	"doctor":        newDoctorCommand,
	"projects":      newProjectsCommand,
	"agents":        newAgentsCommand,
	"commands":      newCommandsCommand,
	"schedules":     newSchedulesCommand,
	"rules":         newAutomationCommand,
	"bulk-retries":  newBulkRetriesCommand,
	"dead-letters":  newDeadLettersCommand,
	"events":        newEventsCommand,
	"tasks":         newTasksCommand,
	"failures":      newFailuresCommand,
	"trends":        newTrendsCommand,
	"fires":         newFiresCommand,
	"workers":       newWorkersCommand,
	"queues":        newQueuesCommand,
	"audit":         newAuditCommand,
	"apikeys":       newAPIKeysCommand,
	"notifications": newNotificationsCommand,
	"rooms":         newRoomsCommand,
	"people":        newPeopleCommand,
	"members":       newMembersCommand,
	"invitations":   newInvitationsCommand,
	"sessions":      newSessionsCommand,
	"console":       newConsoleCommand,
	"roomagents":    newRoomAgentsCommand,
	"connections":   newConnectionsCommand,
	"daemon":        newDaemonCommand,
	"daemons":       newDaemonsCommand,
	"inventory":     newInventoryCommand,
	"copies":        newCopiesCommand,
	"routes":        newRoutesCommand,
	"jobs":          newJobsCommand,
	"batches":       newBatchesCommand,
	"policies":      newPoliciesCommand,
	"manifest":      newManifestCommand,
	"backup":        newBackupCommand,
	"restore":       newRestoreCommand,
	"held":          newHeldCommand,
	"upgrade":       newUpgradeCommand,
	"db":            newDBCommand,
	"bench":         newBenchCommand,
	"conformance":   newConformanceCommand,
	"version":       newVersionCommand,
	"completion":    newCompletionCommand,
}

// newRootCommand is the whole tree.
func newRootCommand(opts *options) *cobra.Command {
	return newRootWith(opts, slices.Sorted(maps.Keys(topCommands))...)
}

// newRootFor is as much of the tree as the arguments can reach: to make the rest takes longer than many commands run.
func newRootFor(opts *options, args []string) *cobra.Command {
	if len(args) > 0 && topCommands[args[0]] != nil && args[0] != "completion" { // its scripts may describe all commands
		return newRootWith(opts, args[0])
	}
	return newRootCommand(opts)
}

func newRootWith(opts *options, names ...string) *cobra.Command {
	root := newBareRoot(opts)
	for _, name := range names {
		root.AddCommand(topCommands[name](opts))
	}
	opts.addWebFlags(root, names)
	checkUsage(root)
	return root
}
