package words

import (
	"bytes"
	"errors"
	"regexp"
	"slices"
	"strings"
)

// Query is clauses that must all hold.
type Query []Clause

// Clause is terms of which one must hold.
type Clause []Term

// Term is words that follow each other.
type Term struct {
	phrase   Text // without the space at an end that has a wildcard
	excluded bool
}

// token ends at white space outside its leading quotes. A quote elsewhere, as in pasted JSON, is punctuation.
var token = regexp.MustCompile(`-?(["“„][^"“”]*["“”])[^\s\pZ]*|[^\s\pZ]+`)

var exclusion = regexp.MustCompile(`^-[^->]`) // --force and -> are text

// unsupported is the syntax of other search tools. Read as words, it would silently select the wrong tasks.
var unsupported = []struct {
	syntax  *regexp.Regexp
	message string
}{
	{regexp.MustCompile(`^-?["“„]`), `a double quote is not closed`},
	{regexp.MustCompile(`^-\.?\d`), `a minus before a number is ambiguous; write "-5" with the double quotes to find it, or -"5" to exclude it`},
	{regexp.MustCompile(`^NOT$|^![\pL\d"]`), `use -word in place of NOT or !` + orQuote},
	{regexp.MustCompile(`\|`), `use OR in place of |` + orQuote},
	{regexp.MustCompile(`[^-].*\*.*[\pL\d]|[\pL\d]\.\*`), `* is supported only at the start or end of a word` + orQuote},
	{regexp.MustCompile(`^-[(']`), `a minus excludes one word or one "phrase"` + orQuote},
	{regexp.MustCompile(`^\w*:?[<>]=?\d`), `comparisons are not supported` + orQuote},
	{regexp.MustCompile(`^-?(state|queue|worker):.`), `state, queue and worker have their own filters` + orQuote},
	{regexp.MustCompile(`^-?(args|kwargs|result):.`), `words are found in arguments and results alike, so leave out the name of the field` + orQuote},
}

const orQuote = "; to find the text itself, put it in double quotes"

var errLoneOperator = errors.New("OR and AND need a word on each side" + orQuote)

// Parse reads a search: words, "a phrase", prefix*, *part*, -excluded, and OR between neighbours. The words of a part such as order-81723
// are a phrase too. The empty search matches everything. Errors do not repeat the search, which may hold a secret.
func Parse(search string) (q Query, err error) {
	var operator string
	var hasOr, hasGroup bool
	for _, m := range token.FindAllStringSubmatch(search, -1) {
		if m[0] == "OR" || m[0] == "AND" {
			if operator != "" || len(q) == 0 {
				return nil, errLoneOperator
			}
			operator = m[0]
			continue
		}
		hasGroup = hasGroup || m[0][0] == '('
		term, err := parseTerm(m[0], m[1] != "")
		switch {
		case err != nil:
			return nil, err
		case len(bytes.TrimSpace(term.phrase)) == 0:
			continue
		case operator == "OR":
			hasOr = true
			q[len(q)-1] = append(q[len(q)-1], term)
		default:
			q = append(q, Clause{term})
		}
		q[len(q)-1] = append(q[len(q)-1], equalDecimals(m[0])...)
		operator = ""
	}
	switch {
	case operator != "":
		return nil, errLoneOperator
	case hasOr && hasGroup:
		return nil, errors.New("parentheses are not supported; a b OR c finds a with either b or c")
	case len(q) == 0 && search != "":
		return nil, errors.New("must contain a letter or a digit")
	}
	return q, nil
}

func parseTerm(text string, quoted bool) (Term, error) {
	t := Term{phrase: Text(nil).Append(text), excluded: exclusion.MatchString(text)}
	for _, u := range unsupported {
		if !quoted && u.syntax.MatchString(text) {
			return t, errors.New(u.message)
		}
	}
	if strings.HasSuffix(text, "*") {
		t.phrase = t.phrase[:len(t.phrase)-1]
	}
	if strings.HasPrefix(strings.TrimPrefix(text, "-"), "*") {
		t.phrase = bytes.TrimPrefix(t.phrase, []byte(" "))
	}
	return t, nil
}

var decimal = regexp.MustCompile(`^((?:\p{Sc}|\w+[=:])?\d+\.)(\d+?)0*$`)

// equalDecimals returns the other spellings of an amount: a float is stored as 129.9, a Decimal as 129.90.
func equalDecimals(text string) (terms []Term) {
	m := decimal.FindStringSubmatch(text)
	if m == nil {
		return nil
	}
	shortest := m[1] + m[2]
	for _, spelling := range []string{shortest, shortest + "0"} {
		if spelling != text {
			terms = append(terms, Term{phrase: Text(nil).Append(spelling)})
		}
	}
	return terms
}

// Hashes are those of the words that every match of the term has.
func (t Term) Hashes() []uint32 {
	first, last := bytes.IndexByte(t.phrase, ' '), bytes.LastIndexByte(t.phrase, ' ')
	if t.excluded || first == last {
		return nil
	}
	wholeWords := t.phrase[first:last]
	return slices.Collect(wholeWords.Hashes())
}

// Matches reports whether the text satisfies the query.
func (q Query) Matches(text Text) bool {
	return q.MatchesMasked(text, nil)
}

// MatchesMasked takes a phrase for present only if the masked text has it too, so that neither finding nor excluding it reveals a
// secret. masked is called only when needed; nil masks nothing.
func (q Query) MatchesMasked(text Text, masked func() Text) bool {
	holds := func(t Term) bool {
		present := bytes.Contains(text, t.phrase) && (masked == nil || bytes.Contains(masked(), t.phrase))
		return present != t.excluded
	}
	for _, clause := range q {
		if !slices.ContainsFunc(clause, holds) {
			return false
		}
	}
	return true
}
