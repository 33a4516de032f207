package commands

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/fault"
	"signalbox/commands/cli"
)

// typedFields says what people type for a field of a request that is not called like its flag: a flag ("--task"), or an
// argument as the usage line of the command calls it ("NAME"). The first that the command has counts. Fields that are called
// like their flag ("task_id", --task-id) need no entry.
var typedFields = map[string][]string{
	"action_prefix":     {"--action"},
	"agent_id":          {"--agent", "AGENT"},
	"agent_ids":         {"--agent", "AGENT"},
	"app_token":         {"--app-token-file"},
	"body":              {"TEXT"},
	"categories":        {"--category"},
	"trackers":          {"--tracker"},
	"channel":           {"CHANNEL"},
	"daemon":            {"--from"},
	"keep":              {"--keep-versions"},
	"channel_id":        {"--channel"},
	"channel_type":      {"--type"},
	"channels":          {"--channel"},
	"cleared":           {"--all"},
	"command_id":        {"COMMAND"},
	"connection_model":  {"--model"},
	"daemon_id":         {"--daemon", "DAEMON"},
	"delta":             {"--grow", "--shrink"},
	"email":             {"EMAIL"},
	"enabled":           {"--state"},
	"engine":            {"ENGINE"},
	"engines":           {"ENGINE"},
	"eta":               {"--eta", "--delay"},
	"eta_seconds":       {"--delay"},
	"every_seconds":     {"--every"},
	"excluded_projects": {"--exclude-project"},
	"expression":        {"--cron", "--every", "--at"},
	"group_seconds":     {"--group"},
	"include_archived":  {"--archived"},
	"include_removed":   {"--removed"},
	"include_revoked":   {"--revoked"},
	"is_enabled":        {"--disabled"},
	"items":             {"ITEM"},
	"jobs":              {"JOBS"},
	"kind":              {"--cron", "--every", "--at"},
	"label":             {"LABEL"},
	"last":              {"--since"},
	"max_age_seconds":   {"--max-age"},
	"name":              {"NAME", "ROLE"},
	"observed_depth":    {"--depth"},
	"override_args":     {"--args"},
	"override_kwargs":   {"--kwargs"},
	"owner_id":          {"--owner"},
	"password":          {"--password-file"},
	"path":              {"PATH"},
	"paths":             {"--path"},
	"paused":            {"--all"},
	"person":            {"PERSON"},
	"person_id":         {"--person"},
	"person_ids":        {"--person", "USER"},
	"policies":          {"--retention", "--verify", "--keep-free"},
	"policy":            {"--file", "--open"},
	"project_id":        {"--project"},
	"q":                 {"WORD"},
	"queue":             {"QUEUE"},
	"ratio":             {"--evict-ratio"},
	"read_visibility":   {"--read"},
	"resource":          {"RESOURCE"},
	"retention_seconds": {"--retention"},
	"role":              {"ROLE"},
	"room_id":           {"--room", "ROOM"},
	"rule":              {"--from"},
	"room_ids":          {"--room"},
	"schedule_id":       {"--schedule", "SCHEDULE"},
	"schedule_name":     {"--name"},
	"schedules":         {"FILE"},
	"secret":            {"--secret-file"},
	"seeded_seconds":    {"--evict-after"},
	"select":            {"--label", "--category", "--path", "--names-file", "--all"},
	"shared_marker":     {"--marker"},
	"slug":              {"SLUG"},
	"source":            {"--from", "SOURCE", "DAEMON"},
	"status":            {"--state"},
	"target":            {"--to", "TARGET"},
	"target_room_id":    {"TARGET"},
	"task_id":           {"TASK"},
	"task_ids":          {"--task-id"},
	"task_name":         {"--task", "--name", "NAME"},
	"timeout_seconds":   {"--deadline"},
	"token":             {"--token-file"},
	"url":               {"--url-file"},
	"watched":           {"--off"},
	"worker_name":       {"--worker"},
	"write_visibility":  {"--write"},
}

// typedAs is what the caller typed for a field of a request of the command: of several flags those that were given; "" when it
// comes from no place that has a name.
func typedAs(cmd *cobra.Command, field string) string {
	if strings.Contains(field, "[") { // of a file's content
		return ""
	}
	field = field[strings.LastIndexByte(field, '.')+1:]
	var has, given []string
	for _, name := range append([]string{"--" + strings.ReplaceAll(field, "_", "-")}, typedFields[field]...) {
		flag, isFlag := strings.CutPrefix(name, "--")
		f := cmd.Flags().Lookup(flag)
		switch {
		case isFlag && f != nil:
			has = append(has, name)
			if f.Changed {
				given = append(given, name)
			}
		case !isFlag && takes(cmd, name):
			has = append(has, name)
		}
	}
	if len(given) > 0 {
		return strings.Join(given, " and ")
	}
	return strings.Join(has, " or ")
}

// takes reports whether the usage line of a command names the argument.
func takes(cmd *cobra.Command, argument string) bool {
	for _, word := range strings.Fields(cmd.Use)[1:] {
		if strings.Trim(word, "[]….,") == argument || strings.HasPrefix(word, "["+argument+"[") {
			return true
		}
	}
	return false
}

// nameFlags has a refusal that names a field of the request name what the caller typed for it. The details keep the field.
func nameFlags(cmd *cobra.Command, err error) {
	var api *cli.APIError
	if cmd == nil || !errors.As(err, &api) {
		return
	}
	field, rest := fault.FieldOf(api.Fault)
	if rest == api.Fault.Msg {
		return
	}
	if typed := typedAs(cmd, field); typed != "" {
		api.Fault.Msg = typed + ": " + rest
	}
}
