package commands

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"signalbox/appliance/kit/typo"
	"signalbox/commands/cli"
)

// mostLeads is one for each part of Signalbox.
const mostLeads = 3

// knownSubcommand refuses an argument of a group: it was meant to be a subcommand.
func knownSubcommand(group *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	path := pathOf(group)
	leads := guess{commandOf(Tree(), path), strings.ToLower(args[0]), args[1:]}.leads() // the group's own root has only a part of the tree
	for i, lead := range leads {
		if below, ok := strings.CutPrefix(lead, path+" "); ok {
			leads[i] = below
		} else if path != "" {
			leads[i] = group.Root().Name() + " " + lead
		}
	}
	remark := ""
	if word := strings.ToLower(args[0]); path == "" {
		remark = remarkOn(word)
		if remark != "" && len(args) == 1 && meaningsOf(topics, word) == nil { // a bare "stop" is not about a task or a job
			leads = nil
		}
	}
	return cli.WithHint(cli.Usagef("unknown command %q for %q%s", args[0], group.CommandPath(), didYouMean(leads)), remark)
}

// wordFlagError names what was probably meant by a flag that does not exist. A wrong command before it is the first mistake.
func wordFlagError(cmd *cobra.Command, err error) error {
	if words := cmd.Flags().Args(); isGroup(cmd) && len(words) > 0 {
		return knownSubcommand(cmd, words)
	}
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		err = fmt.Errorf("%w%s", err, didYouMean(flagLeads(cmd, unknown.GetSpecifiedName())))
		return cli.WithHint(&cli.UsageError{Err: cli.WordFlagError(err)}, namesakes[pathOf(cmd)])
	}
	return &cli.UsageError{Err: cli.WordFlagError(err)}
}

func didYouMean(leads []string) string {
	if len(leads) == 0 {
		return ""
	}
	return "; did you mean " + strings.Join(leads[:min(len(leads), mostLeads)], ", or ") + "?"
}

// guess is a word that is no subcommand of its group, and the words after it.
type guess struct {
	group *cobra.Command
	word  string
	rest  []string
}

// leads are the command lines that may have been meant, without "signalbox". The surest rule that finds any decides.
func (g guess) leads() []string {
	rules := []func() []string{g.byFilter, g.byVerbOrTwin, g.byDepth, g.bySpelling, g.byDescription, g.byTopic, g.byName}
	if !g.group.HasParent() {
		rules = []func() []string{g.byOrder, g.byTopic, g.byDepth, g.bySpelling, g.byDescription}
	}
	for _, rule := range rules {
		if leads := rule(); len(leads) > 0 {
			return leads
		}
	}
	return nil
}

// verbs are the word and those of ours that are near it.
func (g guess) verbs() []string { return append([]string{g.word}, meaningsOf(nearVerbs, g.word)...) }

// byOrder: "list tasks".
func (g guess) byOrder() []string {
	if len(g.rest) == 0 || meaningsOf(nearVerbs, g.word) == nil {
		return nil
	}
	noun := child(g.group, g.rest[0])
	if noun == nil || !isGroup(noun) {
		return nil
	}
	return guess{noun, g.word, g.rest[1:]}.byVerb()
}

// byTopic: "machines list".
func (g guess) byTopic() (leads []string) {
	root := g.group.Root()
	if top := child(root, g.word); top != nil {
		return []string{top.Name()}
	}
	for _, line := range meaningsOf(topics, g.word) {
		leads = append(leads, g.withVerb(commandOf(root, line), line))
	}
	return leads
}

// withVerb adds to the line of a noun the verb that the next word stands for, if there is one.
func (g guess) withVerb(noun *cobra.Command, line string) string {
	if len(g.rest) > 0 {
		if leads := (guess{noun, g.rest[0], g.rest[1:]}).byVerb(); len(leads) > 0 {
			return leads[0]
		}
	}
	return line
}

// byFilter: "tasks failed".
func (g guess) byFilter() (leads []string) {
	list := listOf(g.group)
	if list == nil {
		return nil
	}
	for _, filter := range filterLeads(list, g.word) {
		leads = append(leads, pathOf(list)+" "+filter)
	}
	return leads
}

// byVerb: "rooms send". The likeliest, and the next that takes the arguments.
func (g guess) byVerb() []string {
	found := childrenCalled(g.group, g.verbs())
	for _, sub := range g.group.Commands() {
		if slices.Contains(sub.SuggestFor, g.word) && !slices.Contains(found, sub) {
			found = append(found, sub)
		}
	}
	if len(found) == 0 {
		return nil
	}
	fits := func(sub *cobra.Command) bool {
		return requiredArgs(sub) <= len(g.rest) && (len(g.rest) == 0 || sub.Use != sub.Name())
	}
	if i := slices.IndexFunc(found[1:], fits); i >= 0 {
		return pathsOf([]*cobra.Command{found[0], found[1+i]})
	}
	return pathsOf(found[:1])
}

func (g guess) byVerbOrTwin() []string { return append(g.byVerb(), g.byTwin()...) }

// byTwin: "daemons run" for "daemon run". An exact verb of a noun that is spelled nearly alike.
func (g guess) byTwin() []string {
	var found []*cobra.Command
	for _, noun := range g.group.Parent().Commands() {
		a, b := singular(noun.Name()), singular(g.group.Name())
		if verb := child(noun, g.word); verb != nil && (strings.HasSuffix(a, b) || strings.HasSuffix(b, a)) {
			found = append(found, verb)
		}
	}
	return pathsOf(found)
}

// byDepth: "retry". A verb that lacks its noun; from the root, the likeliest of each part.
func (g guess) byDepth() []string {
	var found []*cobra.Command
	verbs := g.verbs()
	for _, noun := range g.group.Commands() {
		if called := childrenCalled(noun, verbs); len(called) > 0 {
			found = append(found, called[0])
		}
	}
	if g.group.HasParent() {
		return pathsOf(found)
	}
	slices.SortStableFunc(found, func(a, b *cobra.Command) int { return cmp.Compare(prominence(a.Parent()), prominence(b.Parent())) })
	var best []*cobra.Command
	for _, cmd := range found {
		samePart := func(other *cobra.Command) bool { return other.Parent().GroupID == cmd.Parent().GroupID }
		if !slices.ContainsFunc(best, samePart) && (len(best) == 0 || isCommon(cmd.Parent())) {
			best = append(best, cmd)
		}
	}
	return pathsOf(best)
}

// bySpelling: "comands".
func (g guess) bySpelling() (leads []string) {
	var names []string
	for _, sub := range g.group.Commands() {
		names = append(append(names, sub.Name()), sub.Aliases...)
	}
	if name := nearest(g.word, names); name != "" {
		meant := child(g.group, name)
		return []string{g.withVerb(meant, pathOf(meant))}
	}
	return nil
}

// byDescription: "throughput". The word stands in the line that describes a command.
func (g guess) byDescription() []string {
	var found []*cobra.Command
	isWord := func(word string) bool { return singular(word) == singular(g.word) }
	for _, sub := range g.group.Commands() {
		words := strings.FieldsFunc(strings.ToLower(sub.Short), func(r rune) bool { return !unicode.IsLetter(r) })
		if len(g.word) > 3 && slices.ContainsFunc(words, isWord) {
			found = append(found, sub)
		}
	}
	return pathsOf(found)
}

// byName: "tasks 7d2a". The word may be what was to be shown.
func (g guess) byName() []string {
	isVerb := len(g.rest) > 0 || meaningsOf(nearVerbs, g.word) != nil
	if show := child(g.group, "show"); show != nil && requiredArgs(show) == 1 && !isVerb {
		return []string{pathOf(show) + " " + strings.Fields(show.Use)[1]}
	}
	return nil
}

// filterLeads are the flags that a word stands for: one of that name, or one that takes the word as its value.
func filterLeads(cmd *cobra.Command, word string) (leads []string) {
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Name == word {
			leads = append(leads, "--"+f.Name)
		} else if choice, ok := f.Value.(*cli.OneOf); ok && choice.Match(word) != "" {
			leads = append(leads, "--"+f.Name+" "+choice.Match(word))
		}
	})
	return leads
}

// flagLeads are the flags that may have been meant by one that the command does not have.
func flagLeads(cmd *cobra.Command, name string) []string {
	if leads := filterLeads(cmd, name); len(leads) > 0 {
		return leads
	}
	for _, near := range meaningsOf(nearFlags, name) {
		if cmd.Flag(near) != nil {
			return []string{"--" + near}
		}
	}
	var names, ending []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		names = append(names, f.Name)
		if strings.HasSuffix(f.Name, "-"+name) { // a setting without its section
			ending = append(ending, "--"+f.Name)
		}
	})
	if near := nearest(name, names); near != "" && len(ending) == 0 {
		return []string{"--" + near}
	}
	return ending
}

// nearest is the name that the word is a slip or the beginning of, or "". Two slips in a short word make another word.
func nearest(word string, names []string) (best string) {
	allowed := min(len(word)/3, 1)
	if len(word) > 5 {
		allowed = 2
	}
	for _, name := range names {
		if distance := slips(word, name); distance <= allowed {
			best, allowed = name, distance-1
		}
	}
	if i := slices.IndexFunc(names, func(name string) bool { return strings.HasPrefix(name, word) }); best == "" && len(word) > 1 && i >= 0 {
		return names[i]
	}
	return best
}

// slips counts up to three. Two letters that changed places are one.
func slips(word, name string) int {
	distance := typo.Distance(word, name, 3)
	if distance == 2 && slices.Equal(slices.Sorted(slices.Values([]byte(word))), slices.Sorted(slices.Values([]byte(name)))) {
		return 1
	}
	return distance
}

// commandOf returns the command with which a line begins.
func commandOf(root *cobra.Command, line string) *cobra.Command {
	cmd, _, _ := root.Find(strings.Fields(line))
	return cmd
}

func pathsOf(cmds []*cobra.Command) (paths []string) {
	for _, cmd := range cmds {
		paths = append(paths, pathOf(cmd))
	}
	return paths
}
