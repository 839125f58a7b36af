# One runner for all released functions in Python. In the root of the repository:
#
#   docker build -t auroramesh:dev .
#   docker build -t runner:dev examples/deploy
FROM python:3.13-alpine
COPY --from=auroramesh:dev /auroramesh /usr/local/bin/auroramesh
USER 65532:65532
ENTRYPOINT ["auroramesh", "functions", "run"]
