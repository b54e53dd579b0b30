// site.js - lets readers search for an option. The search takes a leading dash for "without this word", and would not find --ttl.
/* eslint-env browser */

document.querySelector("input[name=query]").addEventListener("input", ({target}) => {
	const words = target.value.replace(/(^|\s)-+(?=\w)/g, "$1");
	if (words !== target.value) {
		target.value = words;
	}
});
