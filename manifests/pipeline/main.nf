// Counts the primes below 8,000 in eight tasks, and adds the counts up in a ninth.
process countPrimes {
    input:
    val thousand

    output:
    path "${thousand}.count"

    script:
    """
    seq ${thousand * 1000} ${thousand * 1000 + 999} | xargs factor | awk 'NF == 2' | wc -l > ${thousand}.count
    """
}

process addUp {
    input:
    path counts

    output:
    stdout

    script:
    """
    awk '{ sum += \$1 } END { print sum, "primes" }' ${counts}
    """
}

workflow {
    channel.of(0..7) | countPrimes | collect | addUp | view
}
