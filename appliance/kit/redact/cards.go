package redact

import (
	"slices"
	"strings"
)

// cardWords end a key that may hold the number of a payment card, but as well the id of a board's card or a mail's copy. So the value decides.
var cardWords = []string{"card", "cardno", "cc", "pan"}

func mayNameCard(words []string) bool {
	return len(words) > 0 && slices.Contains(cardWords, words[len(words)-1])
}

// isCardNumber reports whether the text is 13 to 19 digits, perhaps in groups, that end in their Luhn check digit.
func isCardNumber(text string) bool {
	count, sum := 0, 0
	for i := len(text) - 1; i >= 0; i-- {
		if strings.IndexByte(" -", text[i]) >= 0 {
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
