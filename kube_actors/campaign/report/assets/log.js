// Filters each log, and keeps its anchor, such as the first fault, in view.

for (const log of document.querySelectorAll(".logs")) {
  const input = log.querySelector("input"), box = log.querySelector(".lines");
  const reveal = () => {
    const anchor = box.querySelector(".anchor");
    if (anchor) box.scrollTop = anchor.offsetTop - 60;
  };
  input.hidden = false;
  input.addEventListener("input", () => {
    const words = input.value.toLowerCase().split(/\s+/).filter(Boolean);
    const fits = (text, word) => (/^-./.test(word) ? !text.includes(word.slice(1)) : text.includes(word));
    for (const line of box.querySelectorAll(":scope > div:not(.fault)")) {
      const text = line.textContent.toLowerCase();
      line.hidden = !words.every((word) => fits(text, word));
    }
    reveal();
  });
  log.closest("details")?.addEventListener("toggle", reveal);
  reveal();
}
