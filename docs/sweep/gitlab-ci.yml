# Each runner needs privileged = true and a machine of its own. Set BROWNOUT_URL to brownout's git URL.
sweep:
  image: golang:1.27
  parallel: 4
  timeout: 3h
  script:
    - git clone --depth 1 "$BROWNOUT_URL" /tmp/brownout && make -C /tmp/brownout install
    - exec brownout sweep sweep.yaml --shard "$CI_NODE_INDEX/$CI_NODE_TOTAL" --out "results/$CI_NODE_INDEX"
  artifacts:
    when: always
    paths: [results]

merge:
  image: golang:1.27
  needs: [sweep]
  when: always # also after a shard has found a violation
  script:
    - git clone --depth 1 "$BROWNOUT_URL" /tmp/brownout && make -C /tmp/brownout install
    - brownout merge results --out all
  artifacts:
    when: always
    paths: [all]
