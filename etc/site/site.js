// site.js - what the site adds to its theme: the search for an option, and access by keyboard and screen reader.
/* eslint-env browser */

// The search takes a leading dash for "without this word", and would not find --ttl.
document.querySelector("input[name=query]").addEventListener("input", ({target}) => {
	const words = target.value.replace(/(^|\s)-+(?=\w)/g, "$1");
	if (words !== target.value) {
		target.value = words;
	}
});

document.querySelector(".md-search").setAttribute("aria-label", "Search");

// The keyboard scrolls only what can have the focus. The theme wraps the tables after this script has run.
addEventListener("load", () => {
	for (const part of document.querySelectorAll(".md-search__scrollwrap, .md-typeset__scrollwrap, pre > code, .Bd > pre")) {
		part.tabIndex = 0;
	}
});
