# points.awk - prints lines `X MEDIAN LEAST MOST` of the figures that `names` selects.
#
# `names` is either one name in which # stands for the number X, or a list of names with commas, where X counts from 0.
# The name of a figure is `WHO METRIC`.

BEGIN {
	is_series = split(names, part, "#") == 2
	for (i = split(names, list, ","); i > 0; i--) {
		place[list[i]] = i - 1
	}
}

{
	name = $1 " " $2
	x = substr(name, length(part[1]) + 1, length(name) - length(part[1]) - length(part[2]))
	if (name in place) {
		print place[name], $3, $5, $6
	} else if (is_series && name == part[1] x part[2] && x ~ /^[0-9]+$/) {
		print x, $3, $5, $6
	}
}
