package commands

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// sameVerbs are the words that run one and the same command. A word that is only near in meaning belongs in nearVerbs, which
// names a command and never runs it.
var sameVerbs = [][]string{{"create", "add"}, {"delete", "remove", "rm"}, {"list", "ls"}, {"show", "get"}}

// addSpellings lets every command below the group be called by the other words for its verb, and every noun by its singular.
func addSpellings(group *cobra.Command) {
	for _, verbs := range sameVerbs {
		meant := childrenCalled(group, verbs)
		if len(meant) != 1 || verbs[0] == "create" && hasMembers(group) {
			continue
		}
		for _, verb := range verbs {
			addAlias(meant[0], verb)
		}
	}
	for _, sub := range group.Commands() {
		if one := singular(sub.Name()); isGroup(sub) && child(sub, "list") != nil && !hasOwnMeaning(group, one) {
			addAlias(sub, one)
		}
		addSpellings(sub)
	}
}

// hasMembers reports whether remove takes something out of a thing that delete would end. Then add does not mean create either.
func hasMembers(group *cobra.Command) bool {
	return len(childrenCalled(group, []string{"delete", "remove"})) > 1
}

// hasOwnMeaning asks topCommands, since a root may hold only a part of the tree.
func hasOwnMeaning(group *cobra.Command, word string) bool {
	if group.HasParent() {
		return child(group, word) != nil
	}
	return topCommands[word].build != nil || meaningsOf(topics, word) != nil
}

func addAlias(cmd *cobra.Command, word string) {
	if cmd.Name() != word && !cmd.HasAlias(word) {
		cmd.Aliases = append(cmd.Aliases, word)
	}
}

func singular(noun string) string {
	switch {
	case strings.HasSuffix(noun, "ies"):
		return strings.TrimSuffix(noun, "ies") + "y"
	case strings.HasSuffix(noun, "ches"):
		return strings.TrimSuffix(noun, "es")
	}
	return strings.TrimSuffix(noun, "s")
}

// child is the subcommand with this name or alias, or nil.
func child(group *cobra.Command, word string) *cobra.Command {
	for _, sub := range group.Commands() {
		if sub.Name() == word || sub.HasAlias(word) {
			return sub
		}
	}
	return nil
}

// childrenCalled are the subcommands that go by one of the words, in the order of the words.
func childrenCalled(group *cobra.Command, words []string) (found []*cobra.Command) {
	for _, word := range words {
		if sub := child(group, word); sub != nil && !slices.Contains(found, sub) {
			found = append(found, sub)
		}
	}
	return found
}

// isGroup reports whether an argument of the command can only be a subcommand. That of `backup FILE` can also be a file.
func isGroup(cmd *cobra.Command) bool { return cmd.HasSubCommands() && cmd.Use == cmd.Name() }

// requiredArgs counts the arguments of the usage line that are not in brackets.
func requiredArgs(cmd *cobra.Command) (n int) {
	for _, name := range strings.Fields(cmd.Use)[1:] {
		if !strings.HasPrefix(name, "[") {
			n++
		}
	}
	return n
}

// argsOfUsage accepts as many arguments as the usage line names. Those in brackets are optional, and dots repeat the last.
func argsOfUsage(cmd *cobra.Command) cobra.PositionalArgs {
	if last := strings.TrimRight(cmd.Use, "]"); strings.HasSuffix(last, "...") || strings.HasSuffix(last, "…") {
		return cobra.MinimumNArgs(requiredArgs(cmd))
	}
	return cobra.RangeArgs(requiredArgs(cmd), len(strings.Fields(cmd.Use))-1)
}

// listOf is what a noun does without a verb; nil if that would need an argument.
func listOf(noun *cobra.Command) *cobra.Command {
	if verbs := childrenCalled(noun, []string{"list", "show"}); isGroup(noun) && len(verbs) > 0 && requiredArgs(verbs[0]) == 0 {
		return verbs[0]
	}
	return nil
}

// pathOf is a command as it is typed after "signalbox".
func pathOf(cmd *cobra.Command) string {
	return strings.TrimPrefix(strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()), " ")
}

// spellOut returns the arguments with what may be left out of them: the verb after a bare noun, and "help" before --help --all.
func spellOut(root *cobra.Command, args []string) []string {
	cmd, rest, err := root.Find(args)
	if err != nil {
		return args
	}
	path := strings.Fields(pathOf(cmd))
	help := hasFlag(rest, "--help") || hasFlag(rest, "-h")
	switch list := listOf(cmd); {
	case help && hasFlag(rest, "--all"):
		return append([]string{"help", "--all"}, path...)
	case help || list == nil || hasWords(list, rest):
	case len(rest) > 0 || list.ValidateRequiredFlags() == nil:
		return slices.Concat(path, []string{list.Name()}, rest)
	}
	return args
}

// hasFlag reports whether the arguments hold the bare flag.
func hasFlag(args []string, flag string) bool {
	if end := slices.Index(args, "--"); end >= 0 {
		args = args[:end]
	}
	return slices.Contains(args, flag)
}

// hasWords reports whether any of the arguments is neither a flag of the command nor the value of one. Parsing would set the flags.
func hasWords(cmd *cobra.Command, args []string) bool {
	for i := 0; i < len(args); i++ {
		if !strings.HasPrefix(args[i], "-") || args[i] == "--" {
			return true
		}
		flag := cmd.Flag(strings.TrimPrefix(args[i], "--"))
		takesValue := flag != nil && flag.NoOptDefVal == ""
		isUnknown := flag == nil && !strings.Contains(args[i], "=") // the command refuses it, with a better lead than its noun has
		if takesValue || isUnknown {
			i++
		}
	}
	return false
}
