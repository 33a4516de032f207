package redact

import "strings"

// ibanLengths are those of SWIFT's registry of IBANs, by country.
var ibanLengths = func() (lengths [26][26]int8) {
	for length, countries := range map[int8]string{
		15: "NO",
		16: "BE",
		18: "DK FI FK FO GL NL SD",
		19: "MK SI",
		20: "AT BA EE KZ LT LU MN XK",
		21: "CH HR LI LV",
		22: "BG BH CR DE GB GE IE ME RS VA",
		23: "AE GI IL IQ OM SO TL",
		24: "AD CZ ES MD PK RO SA SE SK TN VG",
		25: "LY PT ST",
		26: "IS TR",
		27: "BI DJ FR GR IT MC MR SM",
		28: "AL AZ BY CY DO GT HN HU LB NI PL SV",
		29: "BR EG PS QA UA",
		30: "JO KW MU YE",
		31: "MT SC",
		32: "LC",
		33: "RU",
	} {
		for country := range strings.FieldsSeq(countries) {
			lengths[country[0]-'A'][country[1]-'A'] = length
		}
	}
	return lengths
}()

func isDigit(c byte) bool { return c-'0' < 10 }

// letterIndex is 0 for A and a, and above 25 for what is no letter.
func letterIndex(c byte) byte { return (c | 0x20) - 'a' }

// ibanEnd returns where the IBAN ends that begins at from, or 0. It may be written in groups of four.
func ibanEnd(text string, from int) int {
	const head = len("DE89")
	if len(text) < from+head || !isDigit(text[from+2]) || !isDigit(text[from+3]) {
		return 0
	}
	first, second := letterIndex(text[from]), letterIndex(text[from+1])
	if first >= 26 || second >= 26 || ibanLengths[first][second] == 0 {
		return 0
	}
	at, remainder := from+head, 0
	for n := head; n < int(ibanLengths[first][second]); n++ {
		if n%4 == 0 && isAny(text, at, groupSeparators) {
			at++
		}
		if at == len(text) || !isDigit(text[at]) && letterIndex(text[at]) >= 26 {
			return 0
		}
		remainder = appendMod97(remainder, text[at])
		at++
	}
	for i := range head {
		remainder = appendMod97(remainder, text[from+i])
	}
	if remainder != 1 || wordEnd(text, at) != at {
		return 0
	}
	return at
}

// appendMod97 continues the checksum of ISO 13616, in which A stands for 10.
func appendMod97(remainder int, c byte) int {
	if isDigit(c) {
		return (remainder*10 + int(c-'0')) % 97
	}
	return (remainder*100 + int(letterIndex(c)) + 10) % 97
}
