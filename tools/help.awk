# Prints the Makefile's targets that have a "##" comment, grouped by their names.
function choose_group(target) {
    if (target ~ /^(help|setup|demo|clean)/) return "Start"
    if (target ~ /^test(-extended|-real|-long|-release)?$/) return "The jobs of CI"
    if (target ~ /^(test|lint|unit|incidents)/) return "Other checks"
    if (target ~ /^(campaign|kill-matrix|fuzz|soak)/) return "Fault campaigns"
    if (target ~ /^bench/) return "Benchmarks"
    return "Build and regenerate"
}
BEGIN { FS = ":.*## " }
/^[a-z-]+:.*## / {
    group = choose_group($1)
    if (!(group in lines)) order[++groups] = group
    lines[group] = lines[group] sprintf("  %-24s %s\n", $1, $2)
}
END { for (at = 1; at <= groups; at++) printf "%s%s\n%s", (at > 1 ? "\n" : ""), order[at], lines[order[at]] }
