// Package typo measures how far a typed name is from a known one.
package typo

// maxLen bounds the work spent on a stranger's name.
const maxLen = 128

// Distance is the Levenshtein distance of a and b, or limit when it is at least that.
func Distance(a, b string, limit int) int {
	if len(a) > maxLen || len(b) > maxLen || len(a)-len(b) >= limit || len(b)-len(a) >= limit {
		return limit
	}
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			diagonal, row[j+1] = row[j+1], min(row[j+1]+1, row[j]+1, diagonal+cost)
		}
	}
	return min(row[len(b)], limit)
}
