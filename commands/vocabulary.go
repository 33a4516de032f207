package commands

import (
	"slices"
	"strings"
)

// meaning leads from the words that people know from other programs to ours, the likeliest first.
type meaning struct{ theirs, ours string }

// meaningsOf returns our words for one of theirs, which may be in the plural.
func meaningsOf(table []meaning, word string) (ours []string) {
	for _, m := range table {
		if theirs := strings.Fields(m.theirs); slices.Contains(theirs, word) || slices.Contains(theirs, singular(word)) {
			ours = append(ours, strings.Split(m.ours, ", ")...)
		}
	}
	return ours
}

// topics are first words.
var topics = []meaning{
	{"start server up", "serve"},
	{"run", "serve, tasks run, roomagents run"},
	{"init setup install", "serve, folders add, config init, daemon init"},
	{"login signin dashboard ui web open", "console link"},
	{"health info ping overview", "status"},
	{"setting configure configuration", "config"},
	{"log", "events, audit"},
	{"alert", "notifications, status"},
	{"webhook email notify", "notifications channels"},
	{"key token", "apikeys, roomagents keys"},
	{"account person superuser admin", "users"},
	{"passwd password reset-password", "users password"},
	{"cert certificate ssl https", "tls"},
	{"rollback downgrade", "upgrade rollback"},

	{"cron beat periodic", "schedules"},
	{"error exception failed", "failures"},
	{"celery redis rabbitmq", "brokers"},
	{"monitor flower", "brokers set --events, status"},
	{"watch", "brokers set --events, rooms tail, jobs watch"},
	{"dlq", "dead-letters"},
	{"stat metric", "trends"},

	{"bot ai assistant mcp", "roomagents"},
	{"channel", "rooms, notifications channels"},
	{"message", "rooms"},
	{"slack matrix", "bridges"},

	{"archive", "jobs transfer"},
	{"copy cp", "jobs transfer, folders add"},
	{"move mv", "jobs transfer --evict-after"},
	{"sync mirror directory", "folders"},
	{"machine node host device nas", "daemons"},
	{"torrent resource", "inventory"},
	{"file", "inventory, snapshots"},
	{"diff", "snapshots diff, schedules diff"},
	{"verify", "snapshots verify, copies scrub"},
	{"forget", "folders remove, daemons forget"},
}

// remarks answer first words for which Signalbox has no command.
var remarks = []meaning{
	{"stop shutdown quit restart", "`signalbox serve` stops on Ctrl-C or SIGTERM; for the installed service, use systemctl"},
	{"log", "`signalbox serve` writes its own log to stderr; for the installed service, run `journalctl -u signalbox`"},
	{"update self-update", "to upgrade, replace the program and restart the server; the new one's `signalbox upgrade dry-run` tests that first"},
	{"whoami me logout", "on the server's machine, commands run as administrator without signing in; `signalbox users list` shows the accounts"},
}

// namesakes are for commands whose name means something else in other programs. A flag that does not exist shows such a mix-up.
var namesakes = map[string]string{
	"restore": "this command restores the server's database; to get your own files back, run `signalbox versions restore PATH`",
}

// remarkOn returns the sentence for a first word, or "".
func remarkOn(word string) string { return strings.Join(meaningsOf(remarks, word), ", ") }

// nearVerbs apply to every noun that has one of ours.
var nearVerbs = []meaning{
	{"create add new make register connect setup submit", "create, register, define, invite, set, run, transfer, start, join, init"},
	{"delete remove rm del destroy drop revoke", "delete, remove, revoke, forget, disable, purge, archive, end, evict, cancel"},
	{"list ls all", "list, resources, show, status"},
	{"show get info view describe inspect detail status", "show, status, list"},
	{"update edit change modify set rename configure", "update, set, edit"},
	{"stop kill abort terminate cancel pause", "cancel, pause, disable, end"},
	{"start resume unpause activate", "start, resume, enable, activate, run"},
	{"run exec execute trigger", "run, trigger, start, create"},
	{"retry rerun requeue restart", "retry, requeue"},
	{"send post write say message", "say, send"},
	{"tail follow watch log history read message", "tail, watch, runs"},
	{"verify check validate test", "verify, check, scrub, test"},
	{"clear flush empty", "purge"},
	{"why", "explain"},
	{"fix", "repair, resolve"},
	{"join enter open", "join, chat, invite"},
	{"kick leave", "remove"},
	{"find search grep", "search"},
}

// nearFlags apply to every command that has one of ours.
var nearFlags = []meaning{
	{"status", "state, verdict"},
	{"n count max last tail", "limit"},
	{"f", "follow, file"},
	{"force", "yes"},
	{"o output format", "out, json"},
	{"port host bind addr address", "listen"},
	{"from after", "since"},
	{"before", "until"},
	{"find filter query grep", "search"},
	{"dest destination target", "to"},
	{"src source", "from"},
	{"v verbose debug", "log-level"},
	{"token key", "api-key-file"},
	{"url host", "server"},
}
