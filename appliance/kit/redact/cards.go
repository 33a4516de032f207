package redact

import (
	"slices"
	"strings"
)

// groupSeparators may stand between the groups of a card number or an IBAN.
const groupSeparators = " -"

// cardIssuers have the ranges of the first four digits, and the lengths that are in use. One in ten numbers passes the checksum,
// so each range costs searchable order numbers. Visa's former 13 digits are left out, because many EANs would match.
var cardIssuers = []struct {
	first, last string
	lengths     []int
}{
	{"4000", "4999", []int{16, 19}}, // Visa
	{"5100", "5599", []int{16}},     // Mastercard
	{"2221", "2720", []int{16}},
	{"3400", "3499", []int{15}}, // American Express
	{"3700", "3799", []int{15}},
	{"3000", "3059", []int{14, 16}}, // Diners Club
	{"3600", "3699", []int{14, 16}},
	{"3800", "3999", []int{14, 16}},
	{"3528", "3589", []int{16, 19}}, // JCB
	{"6011", "6011", []int{16, 19}}, // Discover, RuPay
	{"6440", "6599", []int{16, 19}},
	{"6200", "6299", []int{16, 17, 18, 19}}, // UnionPay
	{"2200", "2205", []int{16, 19}},         // Mir
	{"5018", "5020", []int{16, 18, 19}},     // Maestro, Dankort
	{"5038", "5038", []int{16, 18, 19}},
	{"5893", "5893", []int{16, 18, 19}},
	{"6304", "6304", []int{16, 18, 19}},
	{"6759", "6763", []int{16, 18, 19}},
}

// cardEnd returns where the card number ends that begins at from, or 0. It needs no name before it.
func cardEnd(text string, from int) int {
	const prefixDigits, fewestDigits = 4, 14
	if len(text) < from+fewestDigits || text[from] < '2' || text[from] > '6' {
		return 0
	}
	if from > 1 && text[from-1] == '.' && isDigit(text[from-2]) { // the decimals of a number
		return 0
	}
	prefix := text[from : from+prefixDigits]
	if skip(prefix, 0, digits) < prefixDigits {
		return 0
	}
	for _, issuer := range cardIssuers {
		if prefix < issuer.first || prefix > issuer.last {
			continue
		}
		for _, length := range issuer.lengths {
			if to := digitsEnd(text, from, length); to != 0 && isCardNumber(text[from:to]) {
				return to
			}
		}
	}
	return 0
}

// digitsEnd returns the end of a number with so many digits, or 0. It may be grouped as on a card: in fours, or as 4, 6 and the rest.
func digitsEnd(text string, at, length int) int {
	for n := range length {
		if (n%4 == 0 || n == 10) && isAny(text, at, groupSeparators) {
			at++
		}
		if at == len(text) || !isDigit(text[at]) {
			return 0
		}
		at++
	}
	if wordEnd(text, at) != at || isAny(text, at, ".") && isAny(text, at+1, digits) {
		return 0
	}
	return at
}

// accountNumberEnd returns where the card number or IBAN ends that begins at from, or 0.
func accountNumberEnd(text string, from int) int {
	if from < len(text) && isDigit(text[from]) {
		return cardEnd(text, from)
	}
	return ibanEnd(text, from)
}

// cardWords end a key that may hold the number of a payment card, but as well the id of a board's card or a mail's copy. So the
// value decides, by its checksum alone.
var cardWords = []string{"card", "cardno", "cc", "pan"}

func mayNameCard(words []string) bool {
	return len(words) > 0 && slices.Contains(cardWords, words[len(words)-1])
}

// isCardNumber reports whether the text is 13 to 19 digits, perhaps in groups, that end in their Luhn check digit.
func isCardNumber(text string) bool {
	count, sum := 0, 0
	for i := len(text) - 1; i >= 0; i-- {
		if strings.IndexByte(groupSeparators, text[i]) >= 0 {
			continue
		}
		digit := strings.IndexByte(digits, text[i])
		if digit < 0 {
			return false
		}
		if count%2 == 1 {
			digit = digit*2/10 + digit*2%10
		}
		count++
		sum += digit
	}
	return count >= 13 && count <= 19 && sum%10 == 0
}

// onlyCard keeps the value after a name that is no secret by itself if it is the number of a card.
func (s *scanner) onlyCard(value span) span {
	if isCardNumber(s.of(value)) {
		return value
	}
	return span{}
}
