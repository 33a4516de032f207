package bridge

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/store"
)

// oneLine makes a service's text safe for a terminal and for a code span.
func oneLine(text string) string {
	words := strings.FieldsFunc(strings.ToValidUTF8(text, ""), func(r rune) bool { return !unicode.IsPrint(r) || r == ' ' || r == '`' })
	return truncate.Excerpt(strings.Join(words, " "), 500)
}

func describe(err error) string { return cmp.Or(oneLine(err.Error()), "unknown error") }

var notInName = regexp.MustCompile(`[^\pL\pM\pN.'_-]+`)

// displayName removes what could imitate or hide the mark of a guest.
func displayName(name string) string {
	return cmp.Or(strings.TrimSpace(truncate.Runes(notInName.ReplaceAllString(name, " "), 32)), "Someone")
}

// guestName is how every client shows a guest, so it says what they are. An @ would make quoting it a mention.
func guestName(service string, u chat.User) string {
	return fmt.Sprintf("%s (%s guest %s)", u.Name, service, truncate.Excerpt(strings.ReplaceAll(oneLine(u.ID), "@", ""), 120))
}

const cutMark = "\n\n*(Cut: the channel has the whole message.)*"

func fit(body string, limit int) string {
	body = strings.TrimRightFunc(body, unicode.IsSpace)
	if len(body) <= limit {
		return body
	}
	return truncate.Bytes(truncate.Bytes(body, max(0, limit-len(cutMark)))+cutMark, limit)
}

// mentionPattern matches a mention, as group 1, unless it only begins a longer name.
func mentionPattern(text string) *regexp.Regexp {
	return regexp.MustCompile(`(?i)(` + regexp.QuoteMeta(strings.ToValidUTF8(text, "")) + `)(\.*(?:$|[^\pL\pN._-]))`)
}

// maxMentions bounds the work for one message.
const maxMentions = 50

// body is an event's text with the room's names in its mentions.
func (a *arrival) body(tx store.Reader) (string, error) {
	text := strings.ToValidUTF8(strings.ReplaceAll(a.Text, "\x00", ""), "\uFFFD")
	mentions := slices.Clone(a.Mentions[:min(len(a.Mentions), maxMentions)])
	slices.SortStableFunc(mentions, func(x, y chat.Mention) int { return len(y.Text) - len(x.Text) })
	for _, m := range mentions {
		name, err := a.inwardMention(tx, m)
		if err != nil {
			return "", err
		}
		if strings.HasPrefix(m.Text, "@") {
			// NUL stands for the @, so that no later mention matches this one's result.
			text = mentionPattern(m.Text).ReplaceAllString(text, strings.NewReplacer("$", "$$", "@", "\x00").Replace(name)+"${2}")
		}
	}
	text = a.detachFullStops(strings.ReplaceAll(text, "\x00", "@"))
	return fit(text, a.c.o.Timeline.MaxBody()), nil
}

// mentionAtFullStop has a name with its closing dots as group 1, and without them as group 2.
var mentionAtFullStop = regexp.MustCompile(`(?:^|[\s(])@(([\w.-]*[\w-])\.+)(?:$|[\s)])`)

// detachFullStops puts a space between an agent's name and a full stop, which the protocol would read as part of the name.
func (a *arrival) detachFullStops(text string) string {
	if _, _, ok := room.ParseTyped(text); ok {
		return text
	}
	for _, at := range slices.Backward(mentionAtFullStop.FindAllStringSubmatchIndex(text, maxMentions)) {
		if a.isAgent(text[at[2]:at[3]]) || !a.isAgent(text[at[4]:at[5]]) {
			continue
		}
		before, after := text[:at[5]], text[at[5]:]
		inProse := strings.Contains(room.WithoutCode(before+"\x00"+after), "\x00")
		if inProse {
			text = before + " " + after
		}
	}
	return text
}

func (a *arrival) isAgent(name string) bool {
	return slices.ContainsFunc(a.cast.Members, func(m room.Member) bool {
		return strings.EqualFold(name, m.Agent.Name) || strings.EqualFold(name, m.Alias)
	})
}

// inwardMention spells a mention for the room. That of an unlinked person loses its @, since a user or an agent may share their
// name. The bridge's own account is the only one that a phone completes, so it stands for the room's agent if there is just one.
func (a *arrival) inwardMention(tx store.Reader, m chat.Mention) (string, error) {
	if m.UserID == a.c.bridge.Account.ID {
		if len(a.cast.Members) == 1 {
			return "@" + a.cast.Members[0].Agent.Name, nil
		}
		return m.Text, nil
	}
	meant, err := selectAccount(tx, a.pair.Room.No, m.UserID)
	if meant.userID.Valid {
		return "@" + meant.userName, nil
	}
	return strings.ReplaceAll(m.Text, "@", ""), store.NoRowIsZero(err)
}

// outwardMentions lists the single people that an item mentions outside code. Notices quote tasks, so they mention nobody.
func outwardMentions(tx store.Reader, it room.Item) (mentions []chat.Mention, err error) {
	prose := room.WithoutCode(it.Body)
	if it.IsNotice() || !strings.Contains(prose, "@") {
		return nil, nil
	}
	accounts, err := selectParticipants(tx, it.RoomNo)
	if err != nil {
		return nil, err
	}
	local, err := selectLocalNames(tx, it.RoomNo)
	mentioned := room.ReadMentions(prose)
	for _, a := range accounts {
		for _, name := range a.spellings(local) {
			if !mentioned.Name(name) && !mentioned.Name(name+".") {
				continue
			}
			match := mentionPattern("@" + name).FindStringSubmatch(prose)
			if match != nil {
				mentions = append(mentions, chat.Mention{Text: match[1], UserID: a.externalID})
				break
			}
		}
	}
	return mentions, err
}

// spellings are the names that mention an account, longest first. A guest cannot take a name that is used in the room.
func (a account) spellings(local []string) []string {
	if a.actsAsUser {
		return []string{a.userName, firstWord(a.userName)}
	}
	taken := slices.ContainsFunc(local, func(name string) bool { return strings.EqualFold(firstWord(name), firstWord(a.name)) })
	if taken {
		return []string{a.guestName}
	}
	return []string{a.guestName, a.name, firstWord(a.name)}
}

func firstWord(name string) string {
	first, _, _ := strings.Cut(name, " ")
	return first
}
