package room

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// Phrase is what a message says if it is only a stock phrase.
type Phrase int

// The phrases. They are English.
const (
	PhraseNone   Phrase = iota // the message says something else, or more
	PhraseStop                 // "stop", "please cancel"
	PhraseThanks               // "thank you"
	PhrasePraise               // "nice", "looks good to me"
	PhraseOK                   // "ok", "got it, thanks"
	PhraseEmoji                // no words at all
)

// maxPhraseBytes spares longer messages the work.
const maxPhraseBytes = 400

// phraseWords lists the words that make each phrase, and those that may stand beside them. The first that fits applies.
var phraseWords = []struct {
	phrase       Phrase
	keys, beside []string
}{
	{PhraseStop, stopWords, []string{"please", "pls", "plz", "now", "it", "that", "this", "the", "run", "wait", "thanks", "no", "oh", "sorry",
		"oops"}},
	{PhraseThanks, thanksWords, []string{"you", "u", "a", "lot", "so", "very", "much", "many", "again"}},
	{PhrasePraise, praiseWords, besidePraise},
	{PhraseOK, []string{"ok", "okay", "k", "kk", "alright", "got", "gotcha", "noted", "understood", "ack", "roger", "sounds"},
		slices.Concat([]string{"it", "that", "oh", "ah", "then", "a", "lot", "so", "much"}, praiseWords, besidePraise)},
}

var praiseWords = []string{"nice", "great", "good", "cool", "perfect", "awesome", "excellent", "lgtm"}

var besidePraise = append([]string{"you", "looks", "to", "me", "very", "work", "job", "one"}, thanksWords...)

var stopWords = []string{"stop", "cancel", "abort", "halt", "interrupt"}

var thanksWords = []string{"thanks", "thank", "thx", "ty", "cheers"}

// emojiCode is how Slack writes an emoji. A bridge escapes its underscores.
var emojiCode = regexp.MustCompile(`:(?:[+-]1|100|[a-z][a-z0-9_\\-]*):`)

// ReadPhrase returns the stock phrase that a message is, and the names that it mentions, each with an @. The given names count
// without one too. Case, punctuation and emoji do not matter, but code, a quote or strike-through is no phrase.
func ReadPhrase(body string, names ...string) (Phrase, []string) {
	if len(body) > maxPhraseBytes {
		return PhraseNone, nil
	}
	body = emojiCode.ReplaceAllString(body, " ☺ ")
	words, mentions := splitWords(body, names)
	if len(words) == 0 && strings.ContainsFunc(body, isEmoji) {
		return PhraseEmoji, mentions
	}
	for _, p := range phraseWords {
		isKey := func(word string) bool { return slices.Contains(p.keys, word) }
		isOther := func(word string) bool { return !isKey(word) && !slices.Contains(p.beside, word) }
		if slices.ContainsFunc(words, isKey) && !slices.ContainsFunc(words, isOther) {
			return p.phrase, mentions
		}
	}
	return PhraseNone, nil
}

// splitWords returns the words of a text in lower case, and apart from them its mentions. A name is a mention without an @ too, and
// also as a verb, as in "stop deploying".
func splitWords(text string, names []string) (words, mentions []string) {
	isName := func(word string) bool {
		return word != "" && slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, word) })
	}
	for _, field := range strings.FieldsFunc(text, separatesWords) {
		word := strings.TrimFunc(field, func(c rune) bool { return c != '@' && unicode.IsPunct(c) })
		switch stem := strings.TrimSuffix(word, "ing"); {
		case word == "":
		case strings.HasPrefix(word, "@"):
			mentions = append(mentions, word)
		case isName(word):
			mentions = append(mentions, "@"+word)
		case isName(stem):
			mentions = append(mentions, "@"+stem)
		default:
			words = append(words, strings.ToLower(word))
		}
	}
	return words, mentions
}

// objections are the first words of a message that wants something not to happen.
var objections = []string{"wait", "no", "nope", "not", "don't", "don’t", "dont", "do not", "hold on", "hold off", "never mind", "nevermind"}

// OpensAsAside reports whether a message begins with an objection or with thanks, apart from mentions and "please".
func OpensAsAside(body string, names ...string) bool {
	return opensWith(openingWords(body, names, "please"), slices.Concat(objections, thanksWords))
}

// retractions take back an order if there is one. Otherwise some of them begin one, as in "stop nginx".
var retractions = slices.Concat(objections, stopWords, []string{"hang on", "nvm", "wrong", "ignore", "disregard", "scratch that",
	"forget it", "forget that", "i changed my mind", "i've changed my mind", "i’ve changed my mind", "changed my mind"})

// weakOpenings are the retractions that begin many other sentences too.
var weakOpenings = []string{"no", "nope", "not", "wrong"}

// requests may stand before a retraction, as in "can you cancel that?".
var requests = []string{"can you", "could you", "would you"}

// hesitations may stand before a retraction.
var hesitations = []string{"please", "pls", "plz", "oh", "oops", "whoops", "sorry", "actually", "hey", "ok"}

// smallTalk only begins like a retraction.
var smallTalk = []string{"no problem", "no worries", "no idea", "no rush", "no thanks", "no thank you", "not sure", "not bad",
	"don't know", "don’t know", "don't worry", "don’t worry", "don't forget", "don’t forget", "wait until you", "wait till you"}

// stopSigns also has Slack's spelling, as a bridge may have escaped it.
var stopSigns = strings.NewReplacer("🛑", " stop ", "⛔", " stop ", "✋", " stop ", ":octagonal_sign:", " stop ", `:octagonal\_sign:`, " stop ")

// These count only in a message without words: before words, a cross more often reports a failure. The names are Slack's.
var (
	forbiddingSigns = []string{"❌", "🚫", ":x:", ":no_entry:", ":no_entry_sign:", ":hand:", ":raised_hand:"}
	thumbsDown      = []string{"👎", ":-1:", ":thumbsdown:"}
)

// IsThumbsDown reports whether a message disapproves without words.
func IsThumbsDown(body string, names ...string) bool { return isOnlyEmojiWith(thumbsDown, body, names) }

func isOnlyEmojiWith(signs []string, body string, names []string) bool {
	if len(body) > maxPhraseBytes {
		return false
	}
	unescaped := strings.ReplaceAll(body, `\_`, "_")
	if !slices.ContainsFunc(signs, func(sign string) bool { return strings.Contains(unescaped, sign) }) {
		return false
	}
	phrase, _ := ReadPhrase(body, names...)
	return phrase == PhraseEmoji
}

// maxShortWords is the length up to which a message with a weak opening can hardly be about something else.
const maxShortWords = 6

// ReadObjection reports whether a message begins like taking back an order, and whether it can hardly mean anything else.
func ReadObjection(body string, names ...string) (objects, isPlain bool) {
	if isOnlyEmojiWith(forbiddingSigns, body, names) {
		return true, true
	}
	words := openingWords(stopSigns.Replace(body[:min(len(body), maxPhraseBytes)]), names, hesitations...)
	if opensWith(words, requests) {
		words = words[2:]
	}
	if !opensWith(words, retractions) {
		return false, false
	}
	if opensWith(words, smallTalk) {
		return true, false
	}
	isShort := len(body) <= maxPhraseBytes && len(words) <= maxShortWords
	for opensWith(words, weakOpenings) {
		words = words[1:]
	}
	return true, isShort || opensWith(words, retractions) && !opensWith(words, smallTalk)
}

// IsSmallTalk reports whether a message only begins like an objection, as "no rush" does.
func IsSmallTalk(body string, names ...string) bool {
	return opensWith(openingWords(body, names, hesitations...), smallTalk)
}

// IsDenial reports whether a message says "no" and nothing that takes an order back, as the answer to any question may.
func IsDenial(body string, names ...string) bool {
	words := openingWords(body, names, hesitations...)
	if !opensWith(words, weakOpenings) {
		return false
	}
	for opensWith(words, weakOpenings) {
		words = words[1:]
	}
	return !opensWith(words, retractions) || opensWith(words, smallTalk)
}

// IsCorrection reports whether a message says "no" only to go on with something else, as in "no, use the other table".
func IsCorrection(body string, names ...string) bool {
	words := openingWords(body, names, hesitations...)
	denials := []string{"no", "nope", "not"}
	if !opensWith(words, denials) {
		return false
	}
	for opensWith(words, denials) {
		words = words[1:]
	}
	return len(words) > 0 && !opensWith(words, retractions)
}

// DecidesOnAlert reports whether a message opens with a word by which people answer an alert or a proposal, not each other.
func DecidesOnAlert(body string) bool {
	return opensWith(openingWords(body, nil, "please", "pls", "ok", "yes"), []string{"retry", "approve", "approved", "decline"})
}

// openingWords are the first words of a message, without its mentions and the ignored words.
func openingWords(body string, names []string, ignored ...string) []string {
	words, _ := splitWords(body[:min(len(body), maxPhraseBytes)], names)
	return slices.DeleteFunc(words, func(word string) bool { return slices.Contains(ignored, word) })
}

func opensWith(words, starts []string) bool {
	opening := strings.Join(words, " ") + " "
	return slices.ContainsFunc(starts, func(start string) bool { return strings.HasPrefix(opening, start+" ") })
}

// HasStopWord is a cheap test that every message passes for which ReadStop is true.
func HasStopWord(body string) bool {
	opening := strings.ToLower(body[:min(len(body), maxPhraseBytes)])
	return slices.ContainsFunc(stopWords, func(word string) bool { return strings.Contains(opening, word) })
}

// ReadStop is ReadPhrase for a stop, which may go on with its reason, as in "stop, wrong branch".
func ReadStop(body string, names ...string) (mentions []string, isStop bool) {
	for end := min(len(body), maxPhraseBytes); end > 0; end = strings.LastIndexAny(body[:end], ",.!;\n") {
		clauseEnds := end == len(body) || end+1 == len(body) || body[end] == '\n' || body[end+1] == ' '
		if phrase, mentions := ReadPhrase(body[:end], names...); clauseEnds && phrase == PhraseStop {
			return mentions, true
		}
	}
	return nil, false
}

// Names are those by which the members can be called.
func (c *Cast) Names() (names []string) {
	for i := range c.Members {
		names = append(names, c.Members[i].Agent.Name, c.Members[i].Alias)
	}
	return names
}

func separatesWords(c rune) bool { return unicode.IsSpace(c) || c == ',' || isEmoji(c) }

// isEmoji includes the skin tones, the joiner and the variation selector, which are parts of emoji.
func isEmoji(c rune) bool {
	return unicode.Is(unicode.So, c) || c >= 0x1F3FB && c <= 0x1F3FF || c == 0x200D || c == 0xFE0F
}

var questionMark = regexp.MustCompile(`\?[*_)"']*(?:\s|$)`)

// AsksQuestion reports whether a sentence of a message ends in a question mark.
func AsksQuestion(body string) bool { return questionMark.MatchString(OwnWords(body)) }
